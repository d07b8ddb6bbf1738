//! Tests of `src/money/payment/refund_note.rs`.

use rowlock_api_server_app::money::payment::refund_note::Note;

#[test]
fn note_is_read_as_it_was_written_and_other_text_is_none() {
    let some = |gone: &[u32]| Note::Some { gone: gone.to_vec(), ever: 4 };
    for (note, text) in [(Note::All, "all"), (some(&[0, 2]), "0,2/4"), (some(&[]), "/4")] {
        assert_eq!((note.to_string().as_str(), Note::parse(text)), (text, Some(note)));
    }
    for text in ["", "0,2", "a/4", "0/", "-1/4"] {
        assert_eq!(Note::parse(text), None, "{text}");
    }
}
