//! The seats that a booking was granted, with their prices.

/// Most bookings have no more seats than this. A third would make every booking larger.
const INLINE_MAX: usize = 2;

/// Seats, and the price of each as it was when held. Up to [`INLINE_MAX`] seats need no allocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PricedSeats {
    /// The entries from `len` on are 0.
    Inline {
        len: u8,
        seats: [u32; INLINE_MAX],
        prices: [u64; INLINE_MAX],
    },
    Heap {
        seats: Box<[u32]>,
        prices: Box<[u64]>,
    },
}

impl Default for PricedSeats {
    fn default() -> Self {
        Self::Inline { len: 0, seats: [0; INLINE_MAX], prices: [0; INLINE_MAX] }
    }
}

impl PricedSeats {
    /// Pairs each seat with the next of `prices`.
    pub(crate) fn new(seats: &[u32], prices: impl IntoIterator<Item = u64>) -> Self {
        if seats.len() > INLINE_MAX {
            return Self::Heap { seats: seats.into(), prices: prices.into_iter().collect() };
        }
        let (mut len, mut own_seats, mut own_prices) = (0, [0; INLINE_MAX], [0; INLINE_MAX]);
        let given = seats.iter().zip(prices);
        for ((&seat, price), own) in given.zip(own_seats.iter_mut().zip(&mut own_prices)) {
            (*own.0, *own.1) = (seat, price);
            len += 1;
        }
        Self::Inline { len, seats: own_seats, prices: own_prices }
    }

    pub(crate) fn seats(&self) -> &[u32] {
        match self {
            Self::Inline { len, seats, .. } => seats.get(..usize::from(*len)).unwrap_or_default(),
            Self::Heap { seats, .. } => seats,
        }
    }

    pub(crate) fn prices(&self) -> &[u64] {
        match self {
            Self::Inline { len, prices, .. } => prices.get(..usize::from(*len)).unwrap_or_default(),
            Self::Heap { prices, .. } => prices,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        self.seats().iter().copied().zip(self.prices().iter().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seats::booking::Booking;

    #[test]
    fn any_number_of_seats_reads_back_with_its_prices() {
        for count in 0..5 {
            let (seats, prices): (Vec<u32>, Vec<u64>) =
                (0..count).map(|it| (9 - it, u64::MAX - u64::from(it))).unzip();
            let priced = PricedSeats::new(&seats, prices.clone());
            assert_eq!((priced.seats(), priced.prices()), (&seats[..], &prices[..]));
            assert_eq!(matches!(priced, PricedSeats::Inline { .. }), count <= 2);
        }
    }

    #[test]
    fn booking_with_two_seats_takes_at_most_160_bytes() {
        assert!(size_of::<Booking>() <= 160, "{}", size_of::<Booking>());
    }
}
