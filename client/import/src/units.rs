//! The unit of length in pretix plans and their companion files.

/// Millimetres per plan unit. The format has no scale: its units are the pixels of a drawing. At ten millimetres per
/// unit, positions keep a precision of a tenth of a pixel, which is more than any drawing needs, and typical plans come
/// out between a chamber hall and a stadium in size.
pub(super) const UNIT_MM: f64 = 10.0;
/// [`UNIT_MM`] as an integer.
pub(super) const UNIT_WHOLE_MM: u32 = 10;
