//! The JSON structure of a companion file. Unknown keys are refused.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::super::to_mm;
use super::super::units::UNIT_MM;

/// The file's version, which is parsed first and ignores all other keys.
#[derive(Deserialize)]
pub(super) struct Head {
    pub(super) version: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct File {
    pub(super) version: u64,
    /// The focus point. If the key is missing, the plan determines the focus. If it is `null`, the map has no focus.
    #[serde(
        default,
        deserialize_with = "deserialize_nullable",
        skip_serializing_if = "Option::is_none"
    )]
    pub(super) focus: Option<Option<Spot>>,
    #[serde(default)]
    pub(super) areas: Vec<Area>,
    #[serde(default)]
    pub(super) wheelchair: Vec<SeatNames>,
    #[serde(default)]
    pub(super) companions: Vec<SeatNames>,
    #[serde(default)]
    pub(super) restricted_view: Vec<SeatNames>,
    #[serde(default)]
    pub(super) tables: Vec<RowName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) size: Option<Size>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Size {
    pub(super) width: f64,
    pub(super) height: f64,
}

fn deserialize_nullable<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<Option<Option<Spot>>, D::Error> {
    Option::deserialize(input).map(Some)
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Spot {
    pub(super) x: f64,
    pub(super) y: f64,
}

/// A standing area: a rectangle whose upper left corner is at `x` and `y`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Area {
    pub(super) name: String,
    pub(super) category: String,
    pub(super) capacity: u32,
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) width: f64,
    pub(super) height: f64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SeatNames {
    pub(super) section: String,
    pub(super) row: String,
    pub(super) seats: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RowName {
    pub(super) section: String,
    pub(super) row: String,
}

/// A length in millimetres that is serialised in plan units, as an integer if it has no fraction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Units(pub(crate) i32);

impl Units {
    pub(crate) fn number(self) -> f64 {
        f64::from(self.0) / UNIT_MM
    }
}

impl Serialize for Units {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Programs that check a plan by its schema may not accept `10.0` as a whole number.
        let units = self.number();
        match to_mm(units).filter(|&whole| f64::from(whole) == units) {
            Some(whole) => serializer.serialize_i32(whole),
            None => serializer.serialize_f64(units),
        }
    }
}
