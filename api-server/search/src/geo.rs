//! Distances between places on the Earth.

const EARTH_RADIUS_M: f64 = 6_371_000.0;
const METRES_PER_DEGREE_MIN: f64 = 111_000.0;

/// A place that distances are measured from.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Near {
    /// Latitude in degrees. `longitude` is in degrees too.
    pub(crate) latitude: f64,
    pub(crate) longitude: f64,
    /// Places further away are left out.
    pub(crate) radius_m: Option<u64>,
}

impl Near {
    /// Returns true if the place's latitude or longitude alone puts it outside the radius, so no exact distance is
    /// needed.
    pub(crate) fn is_out_of_reach(&self, (latitude_e6, longitude_e6): (i32, i32)) -> bool {
        let Some(radius_m) = self.radius_m.and_then(|metres| u32::try_from(metres).ok()) else {
            return false;
        };
        // The radius is padded and a degree's length underestimated, so that rounding excludes no place in reach.
        let radius_m = f64::from(radius_m) + 1.0;
        let north = (self.latitude - f64::from(latitude_e6) / 1e6).abs();
        if north * METRES_PER_DEGREE_MIN > radius_m {
            return true;
        }
        // Use the latitude within the radius that is nearest to a pole, because a degree of longitude is shortest
        // there.
        let latitude = (self.latitude.abs() + radius_m / METRES_PER_DEGREE_MIN).min(90.0);
        let east = (self.longitude - f64::from(longitude_e6) / 1e6).abs();
        let east = east.min(360.0 - east);
        east * METRES_PER_DEGREE_MIN * latitude.to_radians().cos() > radius_m
    }

    /// Returns the great-circle distance in metres to a place whose coordinates are in millionths of a degree. The
    /// error is at most half a percent, since the Earth is not quite a sphere.
    pub(crate) fn metres_to(&self, (latitude_e6, longitude_e6): (i32, i32)) -> u64 {
        let [latitude, longitude] = [latitude_e6, longitude_e6].map(|e6| f64::from(e6) / 1e6);
        let half_sine = |from: f64, to: f64| ((to - from).to_radians() / 2.0).sin().powi(2);
        let widths = self.latitude.to_radians().cos() * latitude.to_radians().cos();
        let part =
            half_sine(self.latitude, latitude) + widths * half_sine(self.longitude, longitude);
        let metres = 2.0 * EARTH_RADIUS_M * part.clamp(0.0, 1.0).sqrt().asin();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "between 0 and half of the Earth's circumference"
        )]
        let metres = metres.round() as u64;
        metres
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metres(from: (f64, f64), to: (i32, i32)) -> u64 {
        Near { latitude: from.0, longitude: from.1, radius_m: None }.metres_to(to)
    }

    #[test]
    fn distances_match_known_values() {
        // London to Paris.
        let far = metres((51.5074, -0.1278), (48_856_600, 2_352_200));
        assert!((341_000..346_000).contains(&far), "{far}");
        assert_eq!(metres((40.7505, -73.9934), (40_750_500, -73_993_400)), 0);
        let near = Near { latitude: 51.5, longitude: 0.0, radius_m: Some(300_000) };
        assert!(near.is_out_of_reach((48_000_000, 0)) && !near.is_out_of_reach((49_000_000, 0)));
        assert!(near.is_out_of_reach((51_500_000, 5_000_000)));
        // Distances cross the date line, and antipodes are half the circumference apart.
        assert!(metres((0.0, 179.9), (0, -179_900_000)) < 23_000);
        let half = metres((90.0, 0.0), (-90_000_000, 0));
        assert!((20_014_000..20_016_000).contains(&half), "{half}");
    }

    /// Covers centres near the poles, and circles that cross the date line.
    #[test]
    fn nothing_within_the_radius_is_out_of_reach() {
        for latitude in [-89.9, -60.0, 0.0, 45.0, 80.0, 90.0] {
            for radius_m in [1_000, 100_000, 2_000_000] {
                let near = Near { latitude, longitude: 179.0, radius_m: Some(radius_m) };
                let grid = (-900..=900).step_by(5).flat_map(|latitude| {
                    (-1_800..=1_800).step_by(15).map(move |longitude| (latitude, longitude))
                });
                for place in grid.map(|(north, east)| (north * 100_000, east * 100_000)) {
                    let is_within = near.metres_to(place) <= radius_m;
                    assert!(!is_within || !near.is_out_of_reach(place), "{near:?} {place:?}");
                }
            }
        }
    }
}
