//! Words that seat lists use as column headers and for kinds of places, in many languages.
//!
//! All words are in the normalised form that [`plain`](super::table::plain) returns, and are looked up with
//! [`is_among`](super::table::is_among).

/// Column headers with the same meaning.
pub(super) struct Headers {
    /// The usual headers. If a list has one of these and one of `others`, this one is meant.
    pub(super) first: &'static str,
    pub(super) others: &'static str,
}

pub(super) const SECTION: Headers = Headers {
    first: "section|zone|block|sector|stand",
    others: "sectionname|zonename|blockname|sectionlabel|area|seatingarea|bereich|abschnitt|sektor|tribüne|tribune|\
        secteur|bloc|sección|seccion|zona|bloque|grada|tribuna|settore|sezione|blocco|setor|secção|seção|bloco|bancada|\
        vak|blok|sectie|sekcja|trybuna|sekce|szektor|szekció|secțiune|sektion|läktare|seksjon|felt|katsomo|lohko|\
        сектор|секция|блок|трибуна|τομέας|θύρα|bölüm|tribün|ブロック|エリア|区|區|区域|區域|分区|看台|구역|블록|קטע|גוש|القسم|قسم",
};
pub(super) const ROW: Headers = Headers {
    first: "row|rownumber|rowlabel|rowname",
    others: "rowno|rownr|reihe|reihennummer|reihennr|sitzreihe|rang|rangée|rangee|ligne|fila|númerodefila|hilera|\
        fileira|linha|rij|rijnummer|rząd|rzad|řada|rada|rad|sor|rând|rand|række|rivi|ряд|σειρά|sıra|列|排|排号|排號|열|행|\
        שורה|الصف|صف",
};
pub(super) const SEAT: Headers = Headers {
    first: "seat|seatnumber|seatlabel|colnumber|columnnumber|firstseat",
    others: "seatno|seatnr|seatname|seatfrom|fromseat|platz|platznummer|platznr|sitz|sitzplatz|sitznummer|sitznr|\
        sitzplatznummer|erstersitz|ersterplatz|vonplatz|platzvon|siège|siege|place|fauteuil|numérodesiège|numérodeplace|\
        premiersiège|premièreplace|asiento|butaca|localidad|númerodeasiento|primerasiento|posto|poltrona|numeroposto|\
        primoposto|lugar|assento|cadeira|stoel|stoelnummer|zitplaats|plaats|miejsce|numermiejsca|sedadlo|místo|misto|\
        miesto|szék|ülés|ülőhely|loc|scaun|plats|sittplats|platsnummer|sæde|plads|sete|plass|istuin|paikka|место|\
        місце|кресло|θέση|koltuk|koltukno|席|座席|座席番号|席番|座位|座位号|座位號|座号|座號|좌석|좌석번호|כיסא|מושב|المقعد|مقعد",
};
pub(super) const LAST_SEAT: Headers = Headers {
    first: "lastseat|toseat",
    others: "seatto|endseat|letzterplatz|letztersitz|bisplatz|platzbis|derniersiège|dernièreplace|últimoasiento|\
        ultimoasiento|ultimoposto|últimolugar",
};
pub(super) const GRID_ROW: Headers =
    Headers { first: "gridrow|positionrownumber|rowindex", others: "" };
pub(super) const GRID_COLUMN: Headers =
    Headers { first: "gridcolumn|gridcol|positioncolnumber|columnindex|colindex", others: "" };
pub(super) const X: Headers = Headers { first: "x|xmm", others: "" };
pub(super) const Y: Headers = Headers { first: "y|ymm", others: "" };
pub(super) const CATEGORY: Headers = Headers {
    first: "category|pricecategory|pricelevel",
    others: "kategorie|preiskategorie|preisgruppe|preisklasse|platzkategorie|catégorie|categorie|catégoriedeprix|\
        categoría|categoria|prijscategorie|kategoria|kategori|priskategori|kategória|árkategória|hintaluokka|категория|\
        категорія|κατηγορία|席種|カテゴリ|カテゴリー|票价|票檔|票档|价位|價位|등급|קטגוריה|الفئة|فئة",
};
pub(super) const KIND: Headers = Headers {
    first: "kind|spacetype|seattype|placetype",
    others: "platzart|sitzart|platztyp|art|type|typ|tipo|typedeplace|tipodeasiento|tipoposto|soort|тип|種別|类型|類型",
};
pub(super) const CAPACITY: Headers = Headers {
    first: "capacity|standingcapacity|standingplaces",
    others: "kapazität|kapazitaet|stehplätze|stehplaetze|fassungsvermögen|capacité|capacite|capacidad|aforo|capienza|\
        capacità|capacidade|capaciteit|pojemność|kapacita|kapacitet|вместимость|定員|容量|수용인원",
};
pub(super) const WHEELCHAIR: Headers = Headers {
    first: "wheelchair|wheelchairspace|wheelchairplace|iswheelchair|accessible",
    others: KINDS_WHEELCHAIR,
};
pub(super) const COMPANION: Headers =
    Headers { first: "companion|companionseat|iscompanion|carer", others: KINDS_COMPANION };
pub(super) const RESTRICTED_VIEW: Headers = Headers {
    first: "restrictedview|obstructedview|limitedview|isrestrictedview",
    others: KINDS_RESTRICTED_VIEW,
};

/// Places that are sold as ordinary seats.
pub(super) const KINDS_SEAT: &str = "|seat|seats|normal|standard|regular|ordinary|sitzplatz|sitz|platz|siège|siege|\
    place|placeassise|assis|asiento|butaca|posto|postoasedere|poltrona|lugar|assento|zitplaats|stoel|miejsce|sedadlo|\
    szék|sittplats|место|сидячееместо|席|座席|指定席|座位|좌석";
pub(super) const KINDS_WHEELCHAIR: &str = "wheelchair|wheelchairspace|wheelchairplace|accessible|disabled|ada|\
    rollstuhl|rollstuhlplatz|rolli|rolliplatz|barrierefrei|fauteuilroulant|pmr|silladeruedas|movilidadreducida|\
    sediaarotelle|carrozzina|disabili|cadeiraderodas|rolstoel|rolstoelplaats|wózek|vozíčkář|rullstol|креслоколяска|\
    инвалид|車椅子|車椅子席|轮椅|轮椅席|輪椅|輪椅席|휠체어|휠체어석";
pub(super) const KINDS_COMPANION: &str = "companion|companionseat|carer|begleitperson|begleitplatz|begleiter|\
    accompagnateur|acompañante|acompanante|accompagnatore|acompanhante|begeleider|opiekun|doprovod|介助者|付添|陪同|동반자";
pub(super) const KINDS_RESTRICTED_VIEW: &str = "restrictedview|restricted|obstructedview|obstructed|limitedview|\
    sichtbehindert|sichtbehinderung|sichteinschränkung|sichteingeschränkt|eingeschränktesicht|visibilitéréduite|\
    visibiliteréduite|visibilitereduite|visibilidadreducida|visiónreducida|visibilitàridotta|visibilitàlimitata|\
    visibilidadereduzida|beperktzicht|ograniczonawidoczność|見切れ|見切れ席|视线受阻|視線受阻|시야제한|시야제한석";
pub(super) const KINDS_STANDING: &str = "standing|standingarea|standingplace|generaladmission|ga|stehplatz|\
    stehplätze|stehplaetze|stehen|debout|placedebout|placesdebout|depie|postoinpiedi|inpiedi|empé|staanplaats|\
    staanplaatsen|miejscestojące|kstání|ståplats|стоячееместо|танцпол|立見|立見席|站席|站位|스탠딩|입석";
/// Words for grid cells that are not places, such as aisles.
pub(super) const KINDS_NO_PLACE: &str = "aisle|gap|empty|void|blank|nothing|noseat|notaseat|space|pillar|column|stairs|\
    stair|stairway|steps|door|exit|entrance|wall|camera|removed|gang|mittelgang|lücke|leer|säule|saeule|pfeiler|treppe|\
    tür|ausgang|eingang|wand|kamera|keinplatz|allée|allee|couloir|vide|pilier|poteau|colonne|escalier|porte|sortie|\
    pasillo|vacío|vacio|hueco|pilar|columna|escalera|puerta|salida|corridoio|vuoto|pilastro|colonna|scala|porta|uscita|\
    corredor|vazio|coluna|escada|gangpad|leeg|pilaar|trap|przejście|filar|schody|ulička|sloup|проход|колонна|лестница|\
    通路|柱|柱子|階段|通道|走道|过道|楼梯|樓梯|통로|기둥|계단";

/// The kinds in [`KINDS_NO_PLACE`] that are listed in order to separate seats. The others may also pad a grid's rows.
pub(super) const KINDS_AISLE: &str = "aisle|gap|pillar|gang|mittelgang|lücke|säule|saeule|pfeiler|allée|allee|couloir|\
    pilier|poteau|pasillo|pilar|corridoio|pilastro|corredor|gangpad|pilaar|przejście|filar|ulička|проход|通路|通道|走道|过道|통로";

/// Values of yes/no columns.
pub(super) const YES: &str = "1|x|y|yes|true|t|ja|j|wahr|oui|o|vrai|sí|si|s|verdadero|vero|sim|verdadeiro|tak|ano|igen|\
    da|да|evet|はい|是|예|✓|✔|☑";
pub(super) const NO: &str = "|0|n|no|false|f|nein|falsch|non|faux|falso|não|nee|nie|ne|nem|nu|нет|hayır|いいえ|否|아니오|✗|☐";
