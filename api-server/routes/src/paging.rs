//! Pages of lists. Every list takes `cursor`, and gives a top-level `nextCursor` on all pages but the last.
//!
//! Long lists continue from a position in the cluster or the search index. [`Paging`] serves those that the server reads
//! whole, and that are one page unless the caller sets a `limit`.

use api_base::problem::Problem;
use api_base::query::Query;
use api_http::incoming::Incoming;
use api_http::input::Input;
use sha2::{Digest as _, Sha256};
use utoipa::IntoParams;

const LIMIT_MAX: usize = 1_000;
const CURSOR_BYTES: usize = 12;

/// The items of a page, and the cursor of the next one.
type Page<T> = (Vec<T>, Option<String>);

#[derive(Clone, Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Paging {
    /// nextCursor of the previous page
    cursor: Option<String>,
    /// How many a page has; all by default
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

impl Input for Paging {
    async fn read(incoming: &mut Incoming) -> Result<Self, Problem> {
        Self::of(&Query::read(incoming).await?)
    }
}

impl Paging {
    pub(crate) fn of(query: &Query) -> Result<Self, Problem> {
        let limit = query.get("limit").map(|_| query.limit(LIMIT_MAX, LIMIT_MAX)).transpose()?;
        Ok(Self { cursor: query.get("cursor").map(str::to_owned), limit })
    }

    /// Makes the largest page the default, for a list that grows without a bound.
    pub(crate) fn bounded(self) -> Self {
        Self { limit: self.limit.or(Some(LIMIT_MAX)), ..self }
    }

    pub(crate) const fn is_first(&self) -> bool {
        self.cursor.is_none()
    }

    pub(crate) const fn is_whole(&self) -> bool {
        self.cursor.is_none() && self.limit.is_none()
    }

    /// Refuses a cursor that [`Self::page`] can't have given, for a list whose reading has an effect.
    pub(crate) fn check_cursor(&self) -> Result<(), Problem> {
        let is_well_formed =
            |cursor: &str| hex::decode_to_slice(cursor, &mut [0; CURSOR_BYTES]).is_ok();
        if self.cursor.as_deref().is_none_or(is_well_formed) {
            Ok(())
        } else {
            Err(Query::unknown_cursor())
        }
    }

    /// Returns the requested page of `items`. `key` identifies an item.
    ///
    /// The cursor names the first item of the next page. With an offset, a caller who deletes what a page has shown would
    /// skip others. If that item has gone, its position is unknown, so the request is refused.
    pub(crate) fn page<T>(
        &self,
        items: impl IntoIterator<Item = T>,
        key: impl Fn(&T) -> String,
    ) -> Result<Page<T>, Problem> {
        let cursor_of = |item: &T| hex::encode(&Sha256::digest(key(item))[..CURSOR_BYTES]);
        let is_before = |item: &T| self.cursor.as_ref().is_some_and(|it| *it != cursor_of(item));

        let mut rest = items.into_iter().skip_while(is_before).peekable();
        if !self.is_first() && rest.peek().is_none() {
            let detail =
                "is not a nextCursor of this list, or the list has changed; begin again without it";
            return Err(Problem::field("cursor", detail));
        }

        let page = rest.by_ref().take(self.size()).collect();
        Ok((page, rest.next().as_ref().map(cursor_of)))
    }

    /// Returns the requested page of `items`, which are in the order of their indexes in a seat map. Those never change,
    /// so the list can continue even if the next seat has left it.
    pub(crate) fn page_of_seats<T>(
        &self,
        items: impl Iterator<Item = (u32, T)>,
    ) -> Result<Page<T>, Problem> {
        let first = self.cursor.as_deref().map_or(Ok(0), str::parse::<u32>);
        let first = first.map_err(|_| Query::unknown_cursor())?;

        let mut rest = items.skip_while(|(index, _)| *index < first);
        let page = rest.by_ref().take(self.size()).map(|(_, item)| item).collect();
        Ok((page, rest.next().map(|(index, _)| index.to_string())))
    }

    fn size(&self) -> usize {
        self.limit.unwrap_or(usize::MAX)
    }
}

/// Returns the number of the booking after which a list continues, for the lists that also take it as `after`.
pub(crate) fn cursor_or_after(query: &Query) -> Result<u32, Problem> {
    match (query.cursor()?, query.number("after")?) {
        (Some(_), Some(_)) => Err(Problem::field("after", "can't be combined with cursor")),
        (cursor, after) => Ok(cursor.or(after).unwrap_or(0)),
    }
}
