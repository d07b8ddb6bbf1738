//! Findings in a length that suits a terminal. Reports and JSON have the whole text.

const CHARS_MAX: usize = 280;

/// Shortens a long finding. Its values go first, since one read can list every seat of an event.
pub fn abridged(finding: &str) -> String {
    if finding.chars().count() <= CHARS_MAX {
        return finding.to_owned();
    }

    let outline = without_values(finding);
    let mut text: String = outline.chars().take(CHARS_MAX).collect();
    if text.len() < outline.len() {
        text.push('…');
    }
    text
}

/// Replaces all that stands in braces with an ellipsis.
fn without_values(finding: &str) -> String {
    let mut outline = String::new();
    let mut depth = 0_usize;
    for character in finding.chars() {
        match (character, depth) {
            ('{', 0) => {
                outline.push_str("{…}");
                depth = 1;
            }
            (_, 0) => outline.push(character),
            ('{', _) => depth += 1,
            ('}', _) => depth -= 1,
            _ => {}
        }
    }
    outline
}
