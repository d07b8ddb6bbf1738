//! The icon of a pass: a white ticket on green, drawn with integer arithmetic at any scale.

/// Side length of the icon in points, as Apple requires.
const SIDE: u32 = 29;
const GREEN: [u8; 3] = [31, 95, 74];
const WHITE: [u8; 3] = [255; 3];

/// Returns true if the position (`x`, `y`) is on the ticket shape. It is measured in half pixels from the top left
/// corner.
fn is_on_ticket(x: u32, y: u32, scale: u32) -> bool {
    // Converts Apple's points to half pixels. At scale 1, a point is one pixel.
    let at = |points: u32| 2 * points * scale;
    let inside = (at(5)..at(24)).contains(&x) && (at(9)..at(20)).contains(&y);
    // The ticket has a notch at both ends, and a dotted line to tear along.
    let middle = at(29) / 2;
    let bitten = [at(5), at(24)].into_iter().any(|end| {
        let (dx, dy) = (x.abs_diff(end), y.abs_diff(middle));
        dx * dx + dy * dy <= at(2) * at(2)
    });
    let torn = (at(17)..at(18)).contains(&x) && (y / at(1)).is_multiple_of(2);
    inside && !bitten && !torn
}

pub(super) fn png(scale: u32) -> Result<Vec<u8>, png::EncodingError> {
    let side = SIDE * scale;
    let spots = (0..side).flat_map(|row| (0..side).map(move |column| (column, row)));
    let colour = |(column, row): (u32, u32)| {
        if is_on_ticket(2 * column + 1, 2 * row + 1, scale) { WHITE } else { GREEN }
    };
    let pixels: Vec<u8> = spots.flat_map(colour).collect();
    let mut bytes = Vec::new();
    let mut encoder = png::Encoder::new(&mut bytes, side, side);
    encoder.set_color(png::ColorType::Rgb);
    encoder.set_depth(png::BitDepth::Eight);
    let mut writer = encoder.write_header()?;
    writer.write_image_data(&pixels)?;
    writer.finish()?;
    Ok(bytes)
}
