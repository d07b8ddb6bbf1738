//! Place of a concert: the archive's "Manhattan, NY" or "Tokyo, JAPAN" as city, country and zone.

/// A place; its zone is `None` if it is not known.
#[derive(Debug, PartialEq, Eq)]
pub struct Place {
    pub city: String,
    pub country: String,
    pub zone: Option<&'static str>,
}

pub fn find(location: &str) -> Place {
    let (city, region) = location.rsplit_once(',').unwrap_or((location, location));
    let (city, region) = (city.trim(), region.trim());
    let state = STATES.iter().find(|(states, _)| states.split(' ').any(|state| state == region));
    if let Some((_, zone)) = state {
        // Visitors look for the city's boroughs under New York.
        let borough = ["Manhattan", "Brooklyn", "Queens", "Bronx", "Staten Island"].contains(&city);
        let city = if region == "NY" && borough { "New York" } else { city };
        let country = "United States".to_owned();
        return Place { city: city.to_owned(), country, zone: Some(zone) };
    }
    let known = COUNTRIES
        .iter()
        .find(|(names, ..)| names.split('|').any(|name| name.eq_ignore_ascii_case(region)));
    let (country, zone) = match known {
        Some((names, "", zone)) => (names.split('|').next().unwrap_or(region), Some(*zone)),
        Some((_, country, zone)) => (*country, Some(*zone)),
        None => (region, None),
    };
    Place { city: city.to_owned(), country: country.to_owned(), zone }
}

/// US states by time zone. A state with two zones is listed under the one in which most of its people live.
pub const STATES: &[(&str, &str)] = &[
    ("NY NJ PA CT MA RI NH VT ME DE MD DC VA WV NC SC GA FL OH KY", "America/New_York"),
    ("MI", "America/Detroit"),
    ("IN", "America/Indiana/Indianapolis"),
    ("IL WI MN IA MO AR LA MS AL TN TX OK KS NE SD ND", "America/Chicago"),
    ("CO NM WY MT UT", "America/Denver"),
    ("ID", "America/Boise"),
    ("AZ", "America/Phoenix"),
    ("CA NV OR WA", "America/Los_Angeles"),
    ("AK", "America/Anchorage"),
    ("HI", "Pacific/Honolulu"),
    ("PR", "America/Puerto_Rico"),
];

/// The archive's name for a country, our name if it differs, and the time zone.
pub const COUNTRIES: &[(&str, &str, &str)] = &[
    ("Argentina", "", "America/Argentina/Buenos_Aires"),
    ("Australia", "", "Australia/Sydney"),
    ("Austria", "", "Europe/Vienna"),
    ("Belgium", "", "Europe/Brussels"),
    ("Brazil", "", "America/Sao_Paulo"),
    ("Bulgaria", "", "Europe/Sofia"),
    ("Canada", "", "America/Toronto"),
    ("Chile", "", "America/Santiago"),
    ("China|People's Republic of China", "", "Asia/Shanghai"),
    ("Colombia", "", "America/Bogota"),
    ("Croatia", "", "Europe/Zagreb"),
    ("Cuba", "", "America/Havana"),
    ("Cyprus", "", "Asia/Nicosia"),
    ("Czech Republic|Czechoslovakia", "", "Europe/Prague"),
    ("Democratic People's Republic of Korea|North Korea", "North Korea", "Asia/Pyongyang"),
    ("Denmark", "", "Europe/Copenhagen"),
    ("Dominican Republic", "", "America/Santo_Domingo"),
    ("Ecuador", "", "America/Guayaquil"),
    ("Egypt", "", "Africa/Cairo"),
    ("England|Scotland|Wales|United Kingdom|Northern Ireland", "United Kingdom", "Europe/London"),
    ("Estonia", "", "Europe/Tallinn"),
    ("Finland", "", "Europe/Helsinki"),
    ("France", "", "Europe/Paris"),
    ("Germany|W. Germany|E. Germany|West Germany|East Germany", "", "Europe/Berlin"),
    ("Greece", "", "Europe/Athens"),
    ("Hong Kong", "", "Asia/Hong_Kong"),
    ("Hungary", "", "Europe/Budapest"),
    ("Iceland", "", "Atlantic/Reykjavik"),
    ("India", "", "Asia/Kolkata"),
    ("Indonesia", "", "Asia/Jakarta"),
    ("Ireland", "", "Europe/Dublin"),
    ("Israel", "", "Asia/Jerusalem"),
    ("Italy", "", "Europe/Rome"),
    ("Japan", "", "Asia/Tokyo"),
    ("Latvia", "", "Europe/Riga"),
    ("Lebanon", "", "Asia/Beirut"),
    ("Lithuania", "", "Europe/Vilnius"),
    ("Luxembourg", "", "Europe/Luxembourg"),
    ("Malaysia", "", "Asia/Kuala_Lumpur"),
    ("Mexico", "", "America/Mexico_City"),
    ("Monaco", "", "Europe/Monaco"),
    ("Netherlands|The Netherlands|Holland", "", "Europe/Amsterdam"),
    ("New Zealand", "", "Pacific/Auckland"),
    ("Norway", "", "Europe/Oslo"),
    ("Panama", "", "America/Panama"),
    ("Peru", "", "America/Lima"),
    ("Philippines", "", "Asia/Manila"),
    ("Poland", "", "Europe/Warsaw"),
    ("Portugal", "", "Europe/Lisbon"),
    ("Puerto Rico", "", "America/Puerto_Rico"),
    ("Romania", "", "Europe/Bucharest"),
    ("Russia|USSR|U.S.S.R.", "", "Europe/Moscow"),
    ("Serbia|Yugoslavia", "", "Europe/Belgrade"),
    ("Singapore", "", "Asia/Singapore"),
    ("Slovakia", "", "Europe/Bratislava"),
    ("Slovenia", "", "Europe/Ljubljana"),
    ("South Africa", "", "Africa/Johannesburg"),
    ("South Korea|Korea|Republic of Korea", "", "Asia/Seoul"),
    ("Spain", "", "Europe/Madrid"),
    ("Sweden", "", "Europe/Stockholm"),
    ("Switzerland", "", "Europe/Zurich"),
    ("Taiwan", "", "Asia/Taipei"),
    ("Thailand", "", "Asia/Bangkok"),
    ("Turkey", "", "Europe/Istanbul"),
    ("United Arab Emirates", "", "Asia/Dubai"),
    ("Uruguay", "", "America/Montevideo"),
    ("Venezuela", "", "America/Caracas"),
    ("Vietnam", "", "Asia/Ho_Chi_Minh"),
];
