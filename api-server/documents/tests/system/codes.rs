//! QR codes in every format, read by a decoder that others wrote.

use std::io::Read as _;

use ed25519_dalek::SigningKey;
use rowlock_api_server_documents::tickets::pdf::{Letterhead, PageSize, pdf};
use rowlock_api_server_documents::tickets::printed::PrintedTicket;
use rowlock_api_server_documents::tickets::{Payload, Signer, png, svg};
use rowlock_proto::{BookingId, EventId};
use rqrr::{Grid, PreparedImage, SimpleGrid};

const CODES: u32 = 1_000;
/// Squares around the code in pictures, and pixels of a square in a PNG.
const QUIET: usize = 4;
const SCALE: usize = 6;

/// Codes of new and of transferred tickets, which are longer.
fn codes() -> Vec<String> {
    let signer = Signer::new(SigningKey::from_bytes(&[7; 32]));
    let code = |number: u32| {
        let id = u128::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        let (ticket, event) = (BookingId(id).ticket(0), EventId(!id));
        signer.code(&Payload { ticket, event, seat: number, version: number % 3, test: false })
    };
    (0..CODES).map(code).collect()
}

/// Decodes dark rectangles of one square's height, each as column, row and width.
fn decode_runs(runs: impl Iterator<Item = [usize; 3]>) -> String {
    let mut dark = vec![[false; 177]; 177];
    let mut side = 0;
    for [column, row, width] in runs {
        dark[row][column..column + width].fill(true);
        side = side.max(column + width);
    }
    Grid::new(SimpleGrid::from_func(side, |x, y| dark[y][x])).decode().unwrap().1
}

fn numbers(text: &str) -> [usize; 3] {
    let mut all = text.split(|it: char| !it.is_ascii_digit()).filter_map(|it| it.parse().ok());
    [(); 3].map(|()| all.next().unwrap())
}

#[test]
fn codes_on_pages_are_read() {
    for code in codes() {
        let svg = svg(&code).unwrap();
        let runs = svg.split_once(" d=\"").unwrap().1.split('M').skip(1).map(numbers);
        assert_eq!(decode_runs(runs.map(|[x, y, width]| [x - QUIET, y - QUIET, width])), code);
    }
}

#[test]
fn codes_in_emails_are_read() {
    for (number, code) in codes().into_iter().enumerate() {
        let file = std::io::Cursor::new(png(&code).unwrap());
        let mut reader = ::png::Decoder::new(file).read_info().unwrap();
        let mut pixels = vec![0; reader.output_buffer_size().unwrap()];
        let frame = reader.next_frame(&mut pixels).unwrap();
        let is_dark =
            |x: usize, y: usize| pixels[y * frame.line_size + x / 8] & (0x80 >> (x % 8)) == 0;
        let (width, centre) = (frame.width as usize, |it| (it + QUIET) * SCALE + SCALE / 2);
        let squares =
            SimpleGrid::from_func(width / SCALE - 2 * QUIET, |x, y| is_dark(centre(x), centre(y)));
        assert_eq!(Grid::new(squares).decode().unwrap().1, code);
        // Searching a picture for its code is slow.
        if number % 50 == 0 {
            let mut picture = PreparedImage::prepare_from_bitmap(width, width, is_dark);
            assert_eq!(picture.detect_grids()[0].decode().unwrap().1, code);
        }
    }
}

#[test]
fn codes_in_a_pdf_are_read() {
    const STREAM: &[u8] = b"/FlateDecode\n>>\nstream\n";
    let codes = codes();
    let ticket = |code: &String| PrintedTicket { code: code.clone(), ..PrintedTicket::default() };
    let tickets = Vec::from_iter(codes.iter().map(ticket));
    let file = pdf(&tickets, &Letterhead::default(), "Tickets", PageSize::Phone).unwrap();
    let starts = (0..file.len()).filter_map(|at| file[at..].strip_prefix(STREAM));
    let read = starts.map(|stream| {
        let mut page = String::new();
        flate2::bufread::ZlibDecoder::new(stream).read_to_string(&mut page).unwrap();
        let figure = page.split_once("/Figure").unwrap().1.split_once("EMC").unwrap().0;
        decode_runs(figure.lines().filter(|line| line.ends_with(" re")).map(numbers))
    });
    assert_eq!(Vec::from_iter(read), codes);
}
