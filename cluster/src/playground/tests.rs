use super::*;

#[test]
fn path_is_the_same_before_and_after_creation() {
    let place = tempfile::tempdir().unwrap();
    let real = place.path().canonicalize().unwrap();
    let link = real.join("link");
    std::os::unix::fs::symlink(&real, &link).unwrap();
    let expected = real.join("new/pg");
    assert_eq!(Directory::new(&link.join("new/pg")).root(), expected);
    std::fs::create_dir_all(&expected).unwrap();
    assert_eq!(Directory::new(&link.join("new/pg")).root(), expected);
    assert_eq!(Directory::new(&real.join("new/../new/pg/")).root(), expected);
}

#[test]
fn relative_path_is_resolved_from_the_working_directory() {
    let here = std::env::current_dir().unwrap().canonicalize().unwrap();
    assert_eq!(Directory::new(Path::new("nowhere/pg")).root(), here.join("nowhere/pg"));
}
