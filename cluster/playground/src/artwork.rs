//! Draws the sample's posters and logo, as flat shapes.

use std::f32::consts::TAU;

/// A ground, and three colours for the shapes on it.
type Palette = [u32; 4];

const PALETTES: [Palette; 5] = [
    [0x14_21_3d, 0xfc_a3_11, 0xe7_6f_51, 0xf6_ee_df],
    [0xf3_e9_d7, 0xc8_3e_2f, 0x1d_35_57, 0xe9_b4_4c],
    [0x0f_3d_3e, 0x5f_b4_9c, 0xf2_c1_4e, 0xee_f5_db],
    [0x3b_12_3f, 0xe8_55_7d, 0x8f_4c_b8, 0xff_d6_a5],
    [0xdc_ea_f2, 0x24_5c_a8, 0xf2_7f_5b, 0x10_24_42],
];
const POSTER: (u16, u16) = (720, 480);
const MOTIFS: usize = 4;
/// Number of different posters for concerts.
pub(super) const CONCERT_POSTERS: usize = 12;

/// A picture whose coordinates run from 0 to 1 downwards, and on the same scale to the right.
struct Canvas {
    width: u16,
    height: u16,
    pixels: Vec<u8>,
}

const fn rgb(colour: u32) -> [u8; 3] {
    let [_, red, green, blue] = colour.to_be_bytes();
    [red, green, blue]
}

impl Canvas {
    fn new((width, height): (u16, u16), ground: u32) -> Self {
        Self { width, height, pixels: rgb(ground).repeat(usize::from(width) * usize::from(height)) }
    }

    /// Paints where `distance` is negative. Near zero it blends, which smooths the edge.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a mix of bytes")]
    fn paint(&mut self, colour: u32, distance: impl Fn(f32, f32) -> f32) {
        let (scale, colour) = (f32::from(self.height), rgb(colour));
        let mut at = 0;
        for y in 0..self.height {
            for x in 0..self.width {
                let cover = 0.5 - distance(f32::from(x) / scale, f32::from(y) / scale) * scale;
                if cover >= 1.0 {
                    [self.pixels[at], self.pixels[at + 1], self.pixels[at + 2]] = colour;
                } else if cover > 0.0 {
                    for (old, new) in self.pixels[at..].iter_mut().zip(colour) {
                        *old = (f32::from(*old) * (1.0 - cover) + f32::from(new) * cover) as u8;
                    }
                }
                at += 3;
            }
        }
    }

    fn disc(&mut self, colour: u32, (left, top): (f32, f32), radius: f32) {
        self.paint(colour, |x, y| (x - left).hypot(y - top) - radius);
    }

    /// Paints all that is below a wave.
    fn sea(&mut self, colour: u32, level: f32, (height, length): (f32, f32)) {
        self.paint(colour, |x, y| level + height * ((x / length + 3.0 * level) * TAU).sin() - y);
    }

    fn png(&self) -> Result<Vec<u8>, png::EncodingError> {
        let mut file = Vec::new();
        let mut encoder = png::Encoder::new(&mut file, self.width.into(), self.height.into());
        encoder.set_color(png::ColorType::Rgb);
        encoder.set_compression(png::Compression::NoCompression);
        let mut writer = encoder.write_header()?;
        writer.write_image_data(&self.pixels)?;
        writer.finish()?;
        Ok(file)
    }
}

/// Returns the distance from the middle of the nearest of endless stripes, and that middle.
fn stripe(at: f32, period: f32) -> (f32, f32) {
    let middle = (at / period).round() * period;
    ((at - middle).abs(), middle)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Artwork {
    Concert(usize),
    Game(usize),
    Play,
    Logo,
}

impl Artwork {
    pub(super) fn png(self) -> Result<Vec<u8>, png::EncodingError> {
        match self {
            Self::Concert(number) => concert(number),
            Self::Game(number) => game(number),
            Self::Play => play(),
            Self::Logo => logo(),
        }
        .png()
    }
}

fn concert(number: usize) -> Canvas {
    let [ground, first, second, third] = PALETTES[number % PALETTES.len()];
    let mut canvas = Canvas::new(POSTER, ground);
    match number % MOTIFS {
        // Rings of sound.
        0 => {
            canvas.paint(first, |x, y| stripe((x - 0.42).hypot(y - 0.62), 0.15).0 - 0.032);
            canvas.disc(second, (1.05, 0.36), 0.25);
            canvas.disc(third, (0.42, 0.62), 0.08);
        }
        // Organ pipes.
        1 => {
            canvas.disc(third, (0.98, 0.4), 0.3);
            for (colour, top, phase) in [(first, 0.45, 0.0), (second, 0.74, 2.0)] {
                canvas.paint(colour, |x, y| {
                    let (across, middle) = stripe(x, 0.125);
                    let top = top + 0.17 * (middle * 4.6 + phase).sin();
                    across.hypot((top - y).max(0.0)) - 0.044
                });
            }
        }
        // Strings over a sound hole.
        2 => {
            canvas.disc(first, (0.62, 0.5), 0.4);
            canvas.disc(second, (0.88, 0.5), 0.27);
            canvas.paint(third, |x, y| {
                let (across, middle) = stripe(0.94 * y + 0.34 * x - 0.72, 0.07);
                if middle.abs() < 0.15 { across - 0.006 } else { 1.0 }
            });
        }
        // A crescendo.
        _ => {
            canvas.disc(second, (0.45, 0.5), 0.34);
            canvas.paint(first, |x, y| {
                let (across, middle) = stripe(x, 0.125);
                across.hypot(stripe(y, 0.125).0) - 0.038 * middle
            });
            canvas.disc(third, (0.45, 0.5), 0.1);
        }
    }
    canvas
}

fn game(number: usize) -> Canvas {
    let lawns = [(0x1c_6b_43, 0x24_7d_4f), (0x16_2b_52, 0x1e_39_69), (0x7d_20_1c, 0x93_2b_25)];
    let (lawn, mown) = lawns[number % lawns.len()];
    let mut canvas = Canvas::new(POSTER, lawn);
    let diamond = |x: f32, y: f32| ((x - 0.75).abs() + (y - 0.55).abs() - 0.33) * 0.707;
    canvas.paint(mown, |x, y| stripe(x + y, 0.36).0 - 0.09);
    canvas.paint(0xd0_8c_4f, |x, y| diamond(x, y).abs() - 0.05);
    canvas.paint(0xff_ff_ff, |x, y| diamond(x, y).abs() - 0.005);
    canvas.disc(0xd0_8c_4f, (0.75, 0.55), 0.06);
    canvas.disc(0xff_ff_ff, (1.24, 0.22), 0.09);
    canvas
}

fn play() -> Canvas {
    let mut canvas = Canvas::new(POSTER, 0x7a_1f_3d);
    canvas.disc(0xf6_c4_5c, (0.98, 0.4), 0.26);
    canvas.sea(0x3f_8f_a8, 0.58, (0.05, 0.6));
    canvas.sea(0x1f_5a_7d, 0.72, (0.045, 0.5));
    canvas.sea(0x12_2b_4a, 0.87, (0.04, 0.42));
    canvas
}

fn logo() -> Canvas {
    let mut canvas = Canvas::new((192, 192), 0x7a_1f_3d);
    canvas.disc(0xf6_c4_5c, (0.5, 0.44), 0.26);
    canvas.sea(0xff_ff_ff, 0.62, (0.04, 0.5));
    canvas.sea(0x7a_1f_3d, 0.74, (0.04, 0.5));
    canvas
}
