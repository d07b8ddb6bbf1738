//! Mutates valid inputs: a few changes in each, decided by the seed.
//!
//! Must not: know what a target decodes. It knows bytes, and JSON as a tree, since JSON with a damaged byte is hardly
//! ever JSON any more.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

/// Most changes of one input.
const CHANGES_MAX: u32 = 5;
/// Longer inputs are cut: short ones show the same faults.
const BYTES_MAX: usize = 64 << 10;
/// Numbers that code gets wrong.
const NUMBERS: [u64; 14] = [
    0,
    1,
    2,
    0x7f,
    0x80,
    0xff,
    0x7fff,
    0xffff,
    0x7fff_ffff,
    0xffff_ffff,
    1 << 32,
    i64::MAX as u64,
    u64::MAX - 1,
    u64::MAX,
];
/// First bytes of numbers of two, four, eight and sixteen bytes, as bincode writes them.
const WIDTHS: [(u8, usize); 4] = [(251, 2), (252, 4), (253, 8), (254, 16)];

/// Format of the inputs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Form {
    Bytes,
    Json,
    /// One object a line.
    JsonLines,
}

/// The next input.
pub(super) fn mutate(form: Form, seeds: &[Vec<u8>], random: &mut StdRng) -> Vec<u8> {
    let pick = |random: &mut StdRng| seeds.choose(random).cloned().unwrap_or_default();
    let (mut input, other) = (pick(random), pick(random));
    for _ in 0..random.random_range(1..=CHANGES_MAX) {
        // Sometimes the result is not JSON at all.
        let form = if random.random_ratio(1, 10) { Form::Bytes } else { form };
        match form {
            Form::Bytes => bend(&mut input, &other, random),
            Form::Json => bend_text(&mut input, random),
            Form::JsonLines => bend_lines(&mut input, random),
        }
    }
    input.truncate(BYTES_MAX);
    input
}

/// Returns a random range within `length` bytes.
fn part(length: usize, random: &mut StdRng) -> std::ops::Range<usize> {
    let from = random.random_range(0..=length);
    let most = (length - from).min(if random.random_ratio(1, 4) { length } else { 8 });
    from..from + random.random_range(0..=most)
}

fn write_number(input: &mut [u8], random: &mut StdRng) {
    let number = NUMBERS.choose(random).copied().unwrap_or(0);
    let width = [1, 2, 4, 8].choose(random).copied().unwrap_or(1).min(input.len());
    let at = random.random_range(0..=input.len() - width);
    let little = number.to_le_bytes();
    let into = &mut input[at..at + width];
    into.copy_from_slice(&little[..width]);
    if random.random() {
        into.reverse();
    }
}

fn bend(input: &mut Vec<u8>, other: &[u8], random: &mut StdRng) {
    if input.is_empty() {
        input.extend_from_slice(other);
        return;
    }
    let at = random.random_range(0..input.len());
    match random.random_range(0..9) {
        0 => input[at] ^= 1 << random.random_range(0..8),
        1 => input[at] = random.random(),
        2 => write_number(input, random),
        3 => {
            let number = NUMBERS.choose(random).copied().unwrap_or(0);
            let (head, width) = WIDTHS.choose(random).copied().unwrap_or_default();
            let body = u128::from(number).to_le_bytes();
            input.splice(at..=at, std::iter::once(head).chain(body.into_iter().take(width)));
        }
        4 => drop(input.drain(part(input.len(), random))),
        5 => {
            let copied = input[part(input.len(), random)].to_vec();
            input.splice(at..at, copied);
        }
        6 => {
            let taken = other[part(other.len(), random)].to_vec();
            input.splice(part(input.len(), random), taken);
        }
        7 => input.truncate(at),
        _ => {
            let fresh: [u8; 4] = random.random();
            input.splice(at..at, fresh);
        }
    }
}

/// Values that code gets wrong.
fn odd_value(random: &mut StdRng) -> Value {
    let odd = [
        Value::Null,
        json!(true),
        json!(""),
        json!("\u{0}\u{202e}"),
        json!("x".repeat(300)),
        json!("-1"),
        json!(-1),
        json!(0.5),
        json!(1e308),
        json!(-1e308),
        json!([]),
        json!({}),
        json!([[]]),
    ];
    match random.random_range(0..3) {
        0 => json!(NUMBERS.choose(random).copied().unwrap_or(0)),
        _ => odd.choose(random).cloned().unwrap_or_default(),
    }
}

/// Changes one node, found by a random descent.
fn bend_value(value: &mut Value, random: &mut StdRng) {
    let deeper = random.random_ratio(9, 10);
    match value {
        Value::Array(items) if deeper && !items.is_empty() => {
            let at = random.random_range(0..items.len());
            match random.random_range(0..12) {
                0 => drop(items.remove(at)),
                1 => items.push(items[at].clone()),
                _ => bend_value(&mut items[at], random),
            }
        }
        Value::Object(fields) if deeper && !fields.is_empty() => {
            let at = random.random_range(0..fields.len());
            let name = fields.keys().nth(at).cloned().unwrap_or_default();
            match random.random_range(0..16) {
                0 => drop(fields.remove(&name)),
                _ => {
                    if let Some(field) = fields.get_mut(&name) {
                        bend_value(field, random);
                    }
                }
            }
        }
        Value::Number(number) if random.random() => {
            let near = number.as_f64().unwrap_or_default() + random.random_range(-2.0..2.0_f64);
            *value = if random.random() { json!(near) } else { json!(near.round()) };
        }
        _ => *value = odd_value(random),
    }
}

fn bend_text(input: &mut Vec<u8>, random: &mut StdRng) {
    if let Ok(mut value) = serde_json::from_slice(input) {
        bend_value(&mut value, random);
        *input = value.to_string().into_bytes();
    }
}

fn bend_lines(input: &mut Vec<u8>, random: &mut StdRng) {
    let mut lines: Vec<Vec<u8>> = input.split(|&byte| byte == b'\n').map(<[u8]>::to_vec).collect();
    let (one, other) = (random.random_range(0..lines.len()), random.random_range(0..lines.len()));
    match random.random_range(0..8) {
        0 => lines.swap(one, other),
        1 => drop(lines.remove(one)),
        2 => lines.push(lines[one].clone()),
        _ => bend_text(&mut lines[one], random),
    }
    *input = lines.join(&b'\n');
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_seed_gives_the_same_inputs_and_they_differ() {
        let seeds = vec![br#"{"a": [1, 2, {"b": "c"}], "d": 7}"#.to_vec(), b"[]".to_vec()];
        for form in [Form::Bytes, Form::Json, Form::JsonLines] {
            let inputs = |seed| {
                let mut random = StdRng::seed_from_u64(seed);
                (0..200).map(|_| mutate(form, &seeds, &mut random)).collect::<Vec<_>>()
            };
            assert_eq!(inputs(1), inputs(1));
            assert_ne!(inputs(1), inputs(2));
            let mut distinct = inputs(1);
            distinct.sort();
            distinct.dedup();
            assert!(distinct.len() > 60, "{} of 200 {form:?}", distinct.len());
        }
    }

    #[test]
    fn most_mutated_json_stays_valid() {
        let seeds = vec![br#"{"a": [1, 2, {"b": "c"}], "d": 7}"#.to_vec()];
        let mut random = StdRng::seed_from_u64(5);
        let inputs = (0..1_000).map(|_| mutate(Form::Json, &seeds, &mut random));
        let sound = inputs.filter(|input| serde_json::from_slice::<Value>(input).is_ok()).count();
        assert!(sound > 600, "{sound} of 1000");
    }
}
