//! Renders a QR code as a 1-bit PNG or as SVG.

use std::fmt::Write as _;

use super::grid::{Grid, QUIET};

/// Side of one square, in pixels.
const SCALE: usize = 6;
/// The pixels of one line of a square, at the start of two bytes.
const SQUARE: u16 = u16::MAX << (16 - SCALE);

pub(super) fn png(grid: &Grid) -> Result<Vec<u8>, png::EncodingError> {
    let side = (grid.side + 2 * QUIET) * SCALE;
    let stride = side.div_ceil(8);
    let mut pixels = vec![0xff_u8; stride * side];
    let rows = pixels.chunks_exact_mut(stride * SCALE).skip(QUIET).take(grid.side);
    for (row, lines) in rows.enumerate() {
        for column in 0..grid.side {
            let left = (column + QUIET) * SCALE;
            let dark = if grid.is_dark(row, column) { SQUARE } else { 0 };
            let [first, second] = (dark >> (left % 8)).to_be_bytes();
            lines[left / 8] &= !first;
            lines[left / 8 + 1] &= !second;
        }
        // All lines of a row of squares are like its first.
        (1..SCALE).for_each(|line| lines.copy_within(..stride, line * stride));
    }

    let mut bytes = Vec::new();
    let pixels_side = u32::try_from(side).unwrap_or(u32::MAX);
    let mut encoder = png::Encoder::new(&mut bytes, pixels_side, pixels_side);
    encoder.set_color(png::ColorType::Grayscale);
    encoder.set_depth(png::BitDepth::One);
    encoder.set_compression(png::Compression::Fast);
    encoder.set_filter(png::Filter::Up);
    let mut writer = encoder.write_header()?;
    writer.write_image_data(&pixels)?;
    writer.finish()?;
    Ok(bytes)
}

/// Renders the code as SVG, with one user unit per square, so that it scales to any size.
pub(super) fn svg(grid: &Grid) -> String {
    let side = grid.side + 2 * QUIET;
    let mut path = String::new();
    for (row, column, length) in grid.runs() {
        let (x, y) = (column + QUIET, row + QUIET);
        write!(path, "M{x} {y}h{length}v1h-{length}z").expect("writing to memory does not fail");
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {side} {side}\" \
         shape-rendering=\"crispEdges\"><rect width=\"{side}\" height=\"{side}\" fill=\"#fff\"/>\
         <path d=\"{path}\"/></svg>\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn png_and_svg_contain_the_dark_squares() {
        let grid = Grid::of("RWL1.test").unwrap();
        let bytes = png(&grid).unwrap();
        let mut reader = png::Decoder::new(std::io::Cursor::new(&bytes)).read_info().unwrap();
        let side = (grid.side + 2 * QUIET) * SCALE;
        assert_eq!(
            reader.info().size(),
            (u32::try_from(side).unwrap(), u32::try_from(side).unwrap())
        );
        let mut pixels = vec![0; reader.output_buffer_size().unwrap()];
        reader.next_frame(&mut pixels).unwrap();
        let dark: usize = grid.runs().map(|(_, _, length)| length).sum();
        let light_bits: u32 = pixels.iter().map(|byte| byte.count_ones()).sum();
        let unused = (side.div_ceil(8) * 8 - side) * side;
        let squares = (side / SCALE) * (side / SCALE);
        let light = light_bits as usize - unused;
        assert_eq!(light, (squares - dark) * SCALE * SCALE);
        let svg = svg(&grid);
        assert!(svg.starts_with("<svg") && svg.ends_with("</svg>\n"), "{svg}");
        assert_eq!(svg.matches("v1h-").count(), grid.runs().count());
    }
}
