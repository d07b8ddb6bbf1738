//! The three-way merge of an edit: the fields as the caller read them, as they sent them, and as they are now.
//!
//! A value that the caller has not edited stays as it is now. One that they have edited conflicts if somebody else has
//! given it a third value. Objects are merged by member, and lists of things with unique names by name. Any other list is
//! one value.

use std::collections::{BTreeMap, BTreeSet};

use api_base::time;
use serde_json::{Map, Value};

/// The meaning that a route gives to a field which its body lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omitted {
    Kept,
    Cleared,
}

/// An edited value that has changed meanwhile.
#[derive(Debug)]
pub(super) struct Conflict {
    /// The names of the members and items that lead to it.
    pub(super) path: Vec<String>,
    /// Its current value.
    pub(super) value: Value,
}

/// One value in its three versions. Each is null if it is missing.
#[derive(Clone, Copy)]
struct Versions<'a> {
    original: &'a Value,
    edited: &'a Value,
    current: &'a Value,
}

/// Returns the body that carries out the edit on `current`.
pub(super) fn merge(
    fields: &[&str],
    omitted: Omitted,
    original: &Value,
    mut body: Map<String, Value>,
    current: &Value,
) -> Result<Map<String, Value>, Vec<Conflict>> {
    // All that the caller saw of a deleted object conflicts, so that an edit can't bring back a part of it.
    if current.is_null() {
        let seen = fields.iter().copied().filter(|&field| !is_missing(&original[field]));
        let gone: Vec<Conflict> = seen
            .map(|field| Conflict { path: vec![field.to_owned()], value: Value::Null })
            .collect();
        if !gone.is_empty() {
            return Err(gone);
        }
    }

    // A caller who saw no object creates one, which must not be mixed with one that somebody else has created.
    let creates = omitted == Omitted::Cleared && original.as_object().is_some_and(Map::is_empty);
    let mut conflicts = Vec::new();

    for &field in fields {
        let edited = match body.get(field) {
            Some(edited) => edited,
            None if omitted == Omitted::Kept => continue,
            None => &Value::Null,
        };

        let versions = Versions { original: &original[field], edited, current: &current[field] };
        let path = [field.to_owned()];
        let merged = if creates {
            versions.replace(&path, &mut conflicts)
        } else {
            versions.merge(&path, &mut conflicts)
        };

        // Fields such as flags can be left out, but can't be null.
        if merged.is_null() && omitted == Omitted::Cleared {
            body.shift_remove(field);
        } else {
            body.insert(field.to_owned(), merged);
        }
    }

    if conflicts.is_empty() { Ok(body) } else { Err(conflicts) }
}

impl Versions<'_> {
    fn merge(self, path: &[String], conflicts: &mut Vec<Conflict>) -> Value {
        if is_equal(self.original, self.edited, is_missing) {
            return self.current.clone();
        }
        let by_parts =
            self.merge_members(path, conflicts).or_else(|| self.merge_items(path, conflicts));
        by_parts.unwrap_or_else(|| self.replace(path, conflicts))
    }

    /// Returns the edited value as a whole.
    fn replace(self, path: &[String], conflicts: &mut Vec<Conflict>) -> Value {
        // Within a field, 0 is a value like any other: a free category is not one without a price.
        let is_blank: fn(&Value) -> bool = if path.len() > 1 { is_empty } else { is_default };
        let is_known = is_equal(self.original, self.current, is_blank)
            || is_equal(self.edited, self.current, is_blank);
        if !is_known {
            conflicts.push(Conflict { path: path.to_vec(), value: self.current.clone() });
        }
        self.edited.clone()
    }

    /// Returns `None` unless all three versions are objects.
    fn merge_members(self, path: &[String], conflicts: &mut Vec<Conflict>) -> Option<Value> {
        let Self { original, edited, current } = self;
        let objects = [original.as_object()?, edited.as_object()?, current.as_object()?];
        let names: BTreeSet<&String> = objects.into_iter().flat_map(Map::keys).collect();

        let mut members = Map::new();
        for name in names {
            let member = Versions {
                original: &original[name],
                edited: &edited[name],
                current: &current[name],
            };
            let merged = member.merge(&extended(path, name), conflicts);
            if !merged.is_null() {
                members.insert(name.clone(), merged);
            }
        }
        Some(Value::Object(members))
    }

    /// Returns `None` unless all three versions are lists with unique names, and their order can be decided.
    fn merge_items(self, path: &[String], conflicts: &mut Vec<Conflict>) -> Option<Value> {
        let original = NamedList::of(self.original)?;
        let edited = NamedList::of(self.edited)?;
        let current = NamedList::of(self.current)?;

        // If both have removed or renamed items, a merge could keep one fee under two names.
        let (first, rest) = if edited.names.starts_with(&original.names) {
            (&current, &edited)
        } else if current.names == original.names {
            (&edited, &current)
        } else {
            return None;
        };
        let others = rest.names.iter().filter(|name| !first.items.contains_key(**name));

        let mut items = Vec::new();
        for name in first.names.iter().chain(others) {
            let item = Versions {
                original: original.get(name),
                edited: edited.get(name),
                current: current.get(name),
            };
            let merged = item.merge(&extended(path, name), conflicts);
            if !merged.is_null() {
                items.push(merged);
            }
        }
        Some(Value::Array(items))
    }
}

struct NamedList<'a> {
    /// In the list's order.
    names: Vec<&'a str>,
    items: BTreeMap<&'a str, &'a Value>,
}

impl<'a> NamedList<'a> {
    fn of(list: &'a Value) -> Option<Self> {
        let mut named = Self { names: Vec::new(), items: BTreeMap::new() };
        for item in list.as_array()? {
            let name = item["name"].as_str()?;
            named.names.push(name);
            named.items.insert(name, item);
        }
        (named.items.len() == named.names.len()).then_some(named)
    }

    fn get(&self, name: &str) -> &'a Value {
        self.items.get(name).copied().unwrap_or(&Value::Null)
    }
}

fn extended(path: &[String], name: &str) -> Vec<String> {
    path.iter().cloned().chain([name.to_owned()]).collect()
}

/// A form has an empty text for a value that is missing.
fn is_missing(value: &Value) -> bool {
    value.is_null() || value.as_str() == Some("")
}

/// Answers leave out some defaults that requests spell out, and the other way round.
fn is_default(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(is_set) => !is_set,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.is_empty(),
    }
}

fn is_empty(value: &Value) -> bool {
    !value.is_number() && is_default(value)
}

/// Compares by meaning: 30 equals 30.0, times are instants, lists of names have no order, and all blank values are equal.
fn is_equal(one: &Value, other: &Value, is_blank: fn(&Value) -> bool) -> bool {
    match (one, other) {
        _ if is_blank(one) && is_blank(other) => true,
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        (Value::String(one), Value::String(other)) => {
            one == other || time::parse(one).is_some_and(|ms| time::parse(other) == Some(ms))
        }
        (Value::Array(one), Value::Array(other)) => match (as_names(one), as_names(other)) {
            _ if one.len() != other.len() => false,
            (Some(one), Some(other)) => one == other,
            _ => one.iter().zip(other).all(|(one, other)| is_equal(one, other, is_blank)),
        },
        (Value::Object(members), Value::Object(others)) => {
            let mut names = members.keys().chain(others.keys());
            names.all(|name| is_equal(&one[name], &other[name], is_blank))
        }
        _ => one == other,
    }
}

fn as_names(items: &[Value]) -> Option<BTreeSet<&str>> {
    items.iter().map(Value::as_str).collect()
}
