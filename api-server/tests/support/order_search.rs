//! Names of buyers, and the searches that must find them.

pub(crate) const NAMES: [&str; 5] = [
    "José Müller",
    "Anna Maria de la Cruz",
    "Sinéad O’Brien",
    "Łukasz Søndergaard-Weiß",
    "Jan Nagel Schro\u{308}der",
];

/// Searches, and the names that they find. The door's script is tested with the same table.
pub(crate) const SEARCHES: &[(&str, &[usize])] = &[
    ("jose", &[0]),
    ("muller", &[0]),
    ("MUELLER", &[0]),
    ("müller josé", &[0]),
    ("Müller, José", &[0]),
    ("Mu\u{308}ller", &[0]),
    ("anna cruz", &[1]),
    ("anna", &[1]),
    ("delacruz", &[1]),
    ("o'brien", &[2]),
    ("OʼBrien sinead", &[2]),
    ("obrien", &[2]),
    ("brien", &[2]),
    ("lukasz weiss", &[3]),
    ("sondergaard", &[3]),
    ("soendergaard-weiss", &[3]),
    ("schroeder", &[4]),
    ("schröder", &[4]),
    ("der ja", &[4]),
    ("jose cruz", &[]),
];
