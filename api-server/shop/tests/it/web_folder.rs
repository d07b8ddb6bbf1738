use std::fs;
use std::os::unix::fs::symlink;
use std::sync::Arc;

use rowlock_api_server_shop::web::folder::Folder;
use tempfile::TempDir;

/// Returns a folder with one page and its script, inside a temporary directory.
fn folder() -> (TempDir, Folder) {
    let outside = TempDir::new().unwrap();
    let web = outside.path().join("web");
    fs::create_dir_all(web.join("door")).unwrap();
    fs::write(web.join("door/index.html"), r#"<script src="/web/door/door.js">"#).unwrap();
    fs::write(web.join("door/door.js"), "old").unwrap();
    (outside, Folder::new(web))
}

#[test]
fn unchanged_folder_is_not_read_again() {
    let (_outside, folder) = folder();
    assert!(Arc::ptr_eq(&folder.site().unwrap(), &folder.site().unwrap()));
}

#[test]
fn edited_script_gets_new_tag_and_its_page_new_version() {
    let (_outside, folder) = folder();
    let before = folder.site().unwrap();
    let gzipped_before = before.files["door/door.js"].gzipped();
    fs::write(folder.path.join("door/door.js"), "edited").unwrap();
    let after = folder.site().unwrap();
    assert_eq!(after.files["door/door.js"].bytes, "edited");
    assert_ne!(after.files["door/door.js"].gzipped(), gzipped_before);
    assert_ne!(after.version, before.version);
    for name in ["door/door.js", "door/index.html"] {
        assert_ne!(after.files[name].tag, before.files[name].tag, "{name}");
    }
    // The door's service worker takes the version of its cache from the page.
    let page = format!(r#"<script src="/web/{}/door/door.js">"#, after.version);
    assert_eq!(after.files["door/index.html"].bytes, page);
}

#[test]
fn added_file_appears_and_removed_file_disappears() {
    let (_outside, folder) = folder();
    folder.site().unwrap();
    fs::create_dir(folder.path.join("shop")).unwrap();
    fs::rename(folder.path.join("door/door.js"), folder.path.join("shop/new.js")).unwrap();
    let site = folder.site().unwrap();
    assert_eq!(site.files.keys().collect::<Vec<_>>(), ["door/index.html", "shop/new.js"]);
}

#[test]
fn symbolic_links_and_hidden_files_are_left_out() {
    let (outside, folder) = folder();
    fs::write(outside.path().join("private.txt"), "private").unwrap();
    symlink(outside.path().join("private.txt"), folder.path.join("file.txt")).unwrap();
    symlink(outside.path(), folder.path.join("parent")).unwrap();
    fs::write(folder.path.join("door/.door.js.swp"), "draft").unwrap();
    let site = folder.site().unwrap();
    assert_eq!(site.files.keys().collect::<Vec<_>>(), ["door/door.js", "door/index.html"]);
}

#[test]
fn missing_folder_is_named_in_the_error() {
    let (_outside, folder) = folder();
    folder.site().unwrap();
    fs::remove_dir_all(&folder.path).unwrap();
    let error = folder.site().unwrap_err().to_string();
    assert!(error.contains(folder.path.to_str().unwrap()), "{error}");
}
