//! The JSON structure of a pretix plan. Every key is optional here, so that [`super`] can report a missing key together
//! with its seat. Inner lists are boxed, because a vector of one item has room for four.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, Visitor};
use serde_json::value::RawValue;

/// Longest text that is read. Names have a lower limit with a better message. This one keeps a long text from being
/// copied for each seat or area that it applies to.
const TEXT_BYTES_MAX: usize = 1_024;

/// A seating plan as pretix stores it. Users see serde's error for a file such as `[]`, so `expecting` keeps that
/// message independent of this type's name.
#[derive(Debug, serde::Deserialize)]
#[serde(expecting = "struct Plan with 4 elements")]
pub(super) struct PretixPlan {
    pub(super) name: Option<String>,
    #[serde(default)]
    pub(super) categories: Vec<Category>,
    #[serde(default)]
    pub(super) zones: Vec<Zone>,
    pub(super) size: Option<Size>,
}

#[derive(Clone, Copy, Debug, Default, serde::Deserialize)]
pub(crate) struct Size {
    pub(crate) width: Option<f64>,
    pub(crate) height: Option<f64>,
}

#[derive(Debug, serde::Deserialize)]
pub(super) struct Category {
    #[serde(default, deserialize_with = "short_text")]
    pub(super) name: Option<String>,
    #[serde(default, deserialize_with = "short_text")]
    pub(super) color: Option<String>,
}

#[derive(Debug, serde::Deserialize)]
pub(super) struct Zone {
    #[serde(default, deserialize_with = "short_text")]
    pub(super) name: Option<String>,
    pub(super) zone_id: Option<Label>,
    pub(super) position: Option<Position>,
    #[serde(default)]
    pub(super) rows: Box<[Row]>,
    #[serde(default)]
    pub(super) areas: Box<[Area]>,
}

#[derive(Debug, serde::Deserialize)]
pub(super) struct Row {
    pub(super) row_number: Option<Label>,
    /// Pattern for the row's label, such as `Box %s`.
    #[serde(default)]
    pub(super) row_label: Loose<Label>,
    /// Pattern for the labels of the row's seats, such as `place %s`.
    #[serde(default)]
    pub(super) seat_label: Loose<Label>,
    pub(super) position: Option<Position>,
    #[serde(default)]
    pub(super) seats: Box<[Seat]>,
}

#[derive(Debug, serde::Deserialize)]
pub(super) struct Seat {
    pub(super) seat_guid: Option<Label>,
    pub(super) seat_number: Option<Label>,
    /// Pattern for this seat's label. This key and the three flags below are not in the pretix schema, but other
    /// editors write them.
    #[serde(default)]
    pub(super) seat_label: Loose<Label>,
    pub(super) wheelchair: Option<Mark>,
    pub(super) companion: Option<Mark>,
    pub(super) restricted_view: Option<Mark>,
    pub(super) position: Option<Position>,
    #[serde(default, deserialize_with = "short_text")]
    pub(super) category: Option<String>,
}

/// A drawn shape. Its fields are parsed leniently, because a malformed drawing must not cause a plan to be refused.
#[derive(Debug, serde::Deserialize)]
pub(super) struct Area {
    pub(super) text: Option<AreaText>,
    #[serde(default)]
    pub(super) position: Loose<Position>,
    #[serde(default)]
    pub(super) rectangle: Loose<Size>,
    #[serde(default)]
    pub(super) width: Loose<f64>,
    #[serde(default)]
    pub(super) height: Loose<f64>,
    #[serde(default)]
    pub(super) circle: Loose<Circle>,
    #[serde(default)]
    pub(super) ellipse: Loose<Ellipse>,
    #[serde(default)]
    pub(super) polygon: Loose<Polygon>,
    /// Capacity and category of a standing area. This key is an extension that is not in the pretix schema.
    #[serde(default)]
    pub(super) standing: Loose<Standing>,
    #[serde(default)]
    pub(super) capacity: Loose<u32>,
    #[serde(default)]
    pub(super) category: Loose<String>,
}

#[derive(Clone, Copy, Debug, serde::Deserialize)]
pub(super) struct Circle {
    pub(super) radius: f64,
}

#[derive(Clone, Copy, Debug, serde::Deserialize)]
pub(super) struct Ellipse {
    pub(super) radius: Position,
}

#[derive(Clone, Debug, serde::Deserialize)]
pub(super) struct Polygon {
    pub(super) points: Vec<Position>,
}

#[derive(Clone, Debug, serde::Deserialize)]
pub(super) struct Standing {
    pub(super) capacity: u32,
    pub(super) category: Option<String>,
}

/// The value of a seat flag such as `wheelchair`. It is `Unclear` if the JSON value is not a boolean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(from = "Loose<bool>")]
pub(super) enum Mark {
    Yes,
    No,
    Unclear,
}

impl From<Loose<bool>> for Mark {
    fn from(value: Loose<bool>) -> Self {
        match value.0 {
            Some(true) => Self::Yes,
            Some(false) => Self::No,
            None => Self::Unclear,
        }
    }
}

/// A leniently parsed value. It is `None` if the JSON value has the wrong type.
#[derive(Clone, Debug)]
pub(super) struct Loose<T>(pub(super) Option<T>);

impl<T> Default for Loose<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Loose<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // An untagged enum would first build a tree of the value, up to forty times as large as its text.
        let json = <&RawValue>::deserialize(deserializer)?.get();
        Ok(Self(serde_json::from_str(json).ok()))
    }
}

/// The text of an area. The newer format stores it as an object, and the older one as a string.
#[derive(Debug)]
pub(super) struct AreaText {
    pub(super) text: Option<String>,
    pub(super) position: Option<Position>,
}

#[derive(Default, serde::Deserialize)]
struct PlacedText {
    text: Option<String>,
    #[serde(default)]
    position: Loose<Position>,
}

impl<'de> Deserialize<'de> for AreaText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = <&RawValue>::deserialize(deserializer)?.get();
        let PlacedText { text, position } = if json.starts_with('{') {
            serde_json::from_str(json).unwrap_or_default()
        } else {
            PlacedText { text: serde_json::from_str(json).ok(), position: Loose(None) }
        };

        // A drawing may have a long text, of which only notes show anything.
        let text = text.map(|text| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned());
        Ok(Self { text, position: position.0 })
    }
}

fn short_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    check_length::<D::Error>(text.as_deref().unwrap_or_default())?;
    Ok(text)
}

fn check_length<E: Error>(text: &str) -> Result<(), E> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(E::custom(format!("a name or label is {} bytes long", text.len())));
    }
    Ok(())
}

#[derive(Clone, Copy, Debug, Default, serde::Deserialize)]
pub(super) struct Position {
    pub(super) x: Option<f64>,
    pub(super) y: Option<f64>,
}

impl Position {
    pub(super) fn or_zero(self) -> (f64, f64) {
        (self.x.unwrap_or(0.0), self.y.unwrap_or(0.0))
    }
}

/// A label: text, or a whole number as some editors write it.
#[derive(Clone, Debug)]
pub(super) struct Label(pub(super) String);

impl<'de> Deserialize<'de> for Label {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;
        impl Visitor<'_> for Text {
            type Value = Label;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a text or a whole number")
            }
            fn visit_str<E: Error>(self, text: &str) -> Result<Label, E> {
                check_length::<E>(text)?;
                Ok(Label(text.to_owned()))
            }
            fn visit_u64<E: Error>(self, number: u64) -> Result<Label, E> {
                Ok(Label(number.to_string()))
            }
            fn visit_i64<E: Error>(self, number: i64) -> Result<Label, E> {
                Ok(Label(number.to_string()))
            }
        }
        deserializer.deserialize_any(Text)
    }
}
