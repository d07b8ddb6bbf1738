use rowlock_api_server_shop::web::Source;

#[test]
fn embedded_files_are_served_like_the_same_files_on_disk() {
    let embedded: &[(&str, &[u8])] =
        &[("app.js", b"script"), ("index.css", b"style"), ("z/index.html", b"\"/web/app.js\"")];
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("z")).unwrap();
    for (name, bytes) in embedded {
        std::fs::write(folder.path().join(name), bytes).unwrap();
    }
    let built_in = Source::new(None, embedded).site().unwrap();
    let on_disk = Source::new(folder.path().to_str(), &[]).site().unwrap();
    assert_eq!(built_in.version, on_disk.version);
    for (name, _) in embedded {
        assert_eq!(built_in.files[*name].bytes, on_disk.files[*name].bytes, "{name}");
    }
}
