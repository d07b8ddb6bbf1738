//! Parses the seating plan of a request and reports its errors.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use rowlock_client::plan::companion::Companion;
use rowlock_client::plan::table::likely_headers;
use rowlock_client::plan::{self, PlanErrors, csv};
use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;
use serde_json::json;
use serde_json::value::RawValue;

use crate::fields;
use crate::layout::encode_map;

const PROBLEMS_SHOWN_MAX: usize = 20;
const MAPPING_BYTES_MAX: usize = 4_096;

/// A seating plan as submitted: a pretix plan with an optional companion file, or a CSV list of
/// seats.
#[derive(Debug)]
pub struct Source {
    pub map: Option<Box<RawValue>>,
    pub companion: Option<Box<RawValue>>,
    pub list: Option<String>,
    pub columns: Option<String>,
    pub category_by: Option<String>,
    /// If true, the labels of `list` are taken as they are written.
    pub is_verbatim: bool,
}

#[derive(Debug)]
pub struct ParsedPlan {
    pub map: SeatMap,
    /// The binary encoding of `map`.
    pub bytes: Vec<u8>,
    pub notes: Vec<String>,
    pub columns: BTreeMap<String, String>,
}

impl Source {
    /// Parses the plan. Call it on a blocking thread, because a plan of 200,000 seats would stall the async runtime.
    pub fn parse(self) -> Result<ParsedPlan, Problem> {
        let rules = self.rules()?;
        let (plan, columns) = match (self.map, self.list) {
            (Some(plan), None) => {
                (parse_pretix(&plan, self.companion.as_deref())?, BTreeMap::new())
            }
            (None, Some(list)) if self.companion.is_none() => {
                parse_seat_list(&list, &rules, self.is_verbatim)?
            }
            (None, None) => {
                let detail = "seatMap is missing; send either seatMap or seatList";
                return Err(Problem::malformed(detail).with("field", json!("seatMap")));
            }
            (_, Some(_)) => {
                let detail = "can't be combined with seatMap or seatMapCompanion";
                return Err(Problem::field("seatList", detail));
            }
        };
        let bytes = encode_map(&plan.map)?;
        Ok(ParsedPlan { map: plan.map, bytes, notes: plan.notes, columns })
    }

    fn rules(&self) -> Result<csv::ColumnRules, Problem> {
        let mut rules = csv::ColumnRules::default();
        if self.list.is_none() {
            return Ok(rules);
        }
        let wrong =
            |field: &str, error: String| Problem::field(field, format!("is invalid: {error}"));
        if let Some(columns) = self.columns.as_deref().filter(|it| !it.is_empty()) {
            fields::check_text("columns", columns, MAPPING_BYTES_MAX)?;
            rules = columns.parse().map_err(|error| wrong("columns", error))?;
        }
        if let Some(rule) = self.category_by.as_deref().filter(|it| !it.is_empty()) {
            fields::check_text("categoryBy", rule, MAPPING_BYTES_MAX)?;
            let rule = rule.parse().map_err(|error| wrong("categoryBy", error))?;
            rules.set_category_rule(rule).map_err(|reason| Problem::field("categoryBy", reason))?;
        }
        Ok(rules)
    }
}

fn parse_pretix(plan: &RawValue, companion: Option<&RawValue>) -> Result<plan::Plan, Problem> {
    if !plan.get().trim_start().starts_with('{') {
        let detail = "seatMap must be a JSON object";
        return Err(Problem::malformed(detail).with("field", json!("seatMap")));
    }
    let companion = companion.map(|json| Companion::parse(json.get())).transpose();
    let companion = companion.map_err(|errors| invalid_plan("seatMapCompanion", &errors))?;
    let plan = plan::pretix::parse_with(plan.get(), companion.as_ref());
    plan.map_err(|errors| invalid_plan("seatMap", &errors))
}

/// Returns the plan, and the headers of the columns that it was read from.
fn parse_seat_list(
    list: &str,
    rules: &csv::ColumnRules,
    is_verbatim: bool,
) -> Result<(plan::Plan, BTreeMap<String, String>), Problem> {
    let parsed = if is_verbatim { rules.parse_verbatim(list) } else { rules.parse_text(list) };
    let (plan, columns) = parsed.map_err(|errors| {
        let headers = likely_headers(list);
        invalid_plan("seatList", &errors).with("headers", headers.iter().collect())
    })?;
    let named = columns.into_iter().map(|column| (column.meaning.to_owned(), column.header));
    Ok((plan, named.collect()))
}

pub(crate) fn invalid_plan(field: &str, errors: &PlanErrors) -> Problem {
    let shown = errors.problems().iter().take(PROBLEMS_SHOWN_MAX);
    let problems: Vec<_> =
        shown.map(|problem| json!({ "place": problem.place, "what": problem.what })).collect();
    Problem::new(ErrorCode::SeatMapInvalid, errors.to_string())
        .with("field", json!(field))
        .with("problems", json!(problems))
        .with("problemCount", json!(errors.total()))
}
