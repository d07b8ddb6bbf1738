//! Finds the focus point in a plan's drawing: the area that is labelled as a stage, a court or a screen.

use super::file;

/// Lower-case words for "stage" in many languages; the next two lists are for "court" and "screen". The lists omit
/// words that can also name audience areas, such as Parkett (stalls), pista and cancha (standing areas).
const STAGES: &str = "stage|main stage|the stage|bühne|hauptbühne|scène|escenario|escenari|palco|palcoscenico|podium|toneel|\
    scen|scene|näyttämö|estrada|scena|jeviště|javisko|színpad|scenă|сцена|σκηνή|sahne|pozornica|oder|skatuve|lava|במה|\
    المسرح|舞台|舞臺|ステージ|무대|เวที|sân khấu|panggung";

const COURTS: &str = "court|centre court|center court|field|playing field|playfield|pitch|rink|ice rink|ring|\
    boxing ring|manege|manège|spielfeld|spielfläche|eisfläche|terrain|terrain de jeu|patinoire|terreno de juego|\
    ruedo|quadra|gramado|relvado|speelveld|ijsbaan|spelplan|kenttä|boisko|lodowisko|hřiště|ledová plocha|pálya|поле|\
    манеж|球场|球場|比赛场地|比賽場地|コート|グラウンド|リング|土俵|경기장|코트";

const SCREENS: &str = "screen|the screen|movie screen|cinema screen|leinwand|écran|ecran|pantalla|schermo|ecrã|tela|scherm|\
    filmduk|lærred|lerret|valkokangas|ekran|plátno|vászon|экран|екран|οθόνη|perde|מסך|شاشة|银幕|銀幕|\
    スクリーン|스크린|layar";

/// Things that an audience faces, in order of precedence. A stage outranks a court, because an arena concert has its stage on
/// the court.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sight {
    Stage,
    Court,
    Screen,
}

/// Returns the [`Sight`] that a label names. The label may be in several languages, such as `Bühne / Stage`.
pub(super) fn sight_of_label(text: &str) -> Option<Sight> {
    let text = text.to_lowercase();
    let names =
        text.split(['/', '|', '(', ')', '\n']).map(str::trim).filter(|name| !name.is_empty());
    let all: Option<Vec<Sight>> = names.map(sight_of_word).collect();
    all?.into_iter().min()
}

fn sight_of_word(name: &str) -> Option<Sight> {
    let among = |words: &str| words.split('|').any(|word| word == name);
    if among(STAGES) {
        Some(Sight::Stage)
    } else if among(COURTS) {
        Some(Sight::Court)
    } else {
        among(SCREENS).then_some(Sight::Screen)
    }
}

/// Returns the position of an area's text, in units of the plan.
pub(super) fn text_position(zone_at: (f64, f64), area: &file::Area) -> (f64, f64) {
    let at = area.position.0.unwrap_or_default().or_zero();
    let half = |size: file::Size| {
        Some((size.width.unwrap_or(0.0) / 2.0, size.height.unwrap_or(0.0) / 2.0))
    };
    let own = area.text.as_ref().and_then(|text| text.position).map(file::Position::or_zero);
    let drawn = area.rectangle.0.and_then(half);
    // The older format stores the width and height directly in the area.
    let older = half(file::Size { width: area.width.0, height: area.height.0 });
    let offset = own.or(drawn).or(older).unwrap_or_default();
    (zone_at.0 + at.0 + offset.0, zone_at.1 + at.1 + offset.1)
}
