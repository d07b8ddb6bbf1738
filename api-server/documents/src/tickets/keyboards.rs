//! Recovers codes from scanners that work as keyboards. Such a scanner sends key presses, and the text comes out
//! changed if the computer expects another keyboard layout or caps lock is on.

/// Characters on the keys of a keyboard from the top left to the bottom right, without and with Shift.
struct Layout([&'static str; 2]);

static US: Layout = Layout([
    r"`1234567890-=qwertyuiop[]\asdfghjkl;'zxcvbnm,./",
    r#"~!@#$%^&*()_+QWERTYUIOP{}|ASDFGHJKL:"ZXCVBNM<>?"#,
]);

/// Keyboard layouts that differ from [`US`] in keys that ticket codes use.
static OTHERS: [Layout; 13] = [
    // Germany, Austria.
    Layout([
        "^1234567890ß´qwertzuiopü+#asdfghjklöäyxcvbnm,.-",
        "°!\"§$%&/()=?`QWERTZUIOPÜ*'ASDFGHJKLÖÄYXCVBNM;:_",
    ]),
    // Switzerland.
    Layout([
        "§1234567890'^qwertzuiopü¨$asdfghjklöäyxcvbnm,.-",
        "°+\"*ç%&/()=?`QWERTZUIOPè!£ASDFGHJKLéàYXCVBNM;:_",
    ]),
    // France.
    Layout([
        "²&é\"'(-è_çà)=azertyuiop^$*qsdfghjklmùwxcvbn,;:!",
        "~1234567890°+AZERTYUIOP¨£µQSDFGHJKLM%WXCVBN?./§",
    ]),
    // Belgium.
    Layout([
        "²&é\"'(§è!çà)-azertyuiop^$µqsdfghjklmùwxcvbn,;:=",
        "³1234567890°_AZERTYUIOP¨*£QSDFGHJKLM%WXCVBN?./+",
    ]),
    // Spain.
    Layout([
        "º1234567890'¡qwertyuiop`+çasdfghjklñ´zxcvbnm,.-",
        "ª!\"·$%&/()=?¿QWERTYUIOP^*ÇASDFGHJKLÑ¨ZXCVBNM;:_",
    ]),
    // Italy.
    Layout([
        "\\1234567890'ìqwertyuiopè+ùasdfghjklòàzxcvbnm,.-",
        "|!\"£$%&/()=?^QWERTYUIOPé*§ASDFGHJKLç°ZXCVBNM;:_",
    ]),
    // Portugal.
    Layout([
        "\\1234567890'«qwertyuiop+´~asdfghjklçºzxcvbnm,.-",
        "|!\"#$%&/()=?»QWERTYUIOP*`^ASDFGHJKLÇªZXCVBNM;:_",
    ]),
    // Sweden and Finland. Denmark and Norway differ only in keys that codes don't use.
    Layout([
        "§1234567890+´qwertyuiopå¨'asdfghjklöäzxcvbnm,.-",
        "½!\"#¤%&/()=?`QWERTYUIOPÅ^*ASDFGHJKLÖÄZXCVBNM;:_",
    ]),
    // Netherlands.
    Layout([
        "@1234567890/°qwertyuiop¨*<asdfghjkl+´zxcvbnm,.-",
        "§!\"#$%&_()'?~QWERTYUIOP^|>ASDFGHJKL±`ZXCVBNM;:=",
    ]),
    // Czechia.
    Layout([
        ";+ěščřžýáíé=´qwertzuiopú)¨asdfghjklů§yxcvbnm,.-",
        "°1234567890%ˇQWERTZUIOP/('ASDFGHJKL\"!YXCVBNM?:_",
    ]),
    // Slovakia.
    Layout([
        ";+ľščťžýáíé=´qwertzuiopúäňasdfghjklô§yxcvbnm,.-",
        "°1234567890%ˇQWERTZUIOP/()ASDFGHJKL\"!YXCVBNM?:_",
    ]),
    // Hungary.
    Layout([
        "0123456789öüóqwertzuiopőúűasdfghjkléáyxcvbnm,.-",
        "§'\"+!%/=()ÖÜÓQWERTZUIOPŐÚŰASDFGHJKLÉÁYXCVBNM?:_",
    ]),
    // Turkey.
    Layout([
        "\"1234567890*-qwertyuıopğü,asdfghjklşizxcvbnmöç.",
        "é!'^+%&/()=?_QWERTYUIOPĞÜ;ASDFGHJKLŞİZXCVBNMÖÇ:",
    ]),
];

/// The caps lock modes, each as a function that returns true if the mode shifts a key. A mode shifts no key (caps lock
/// is off), only letter keys, or all keys (as on Windows in France and Germany).
static CAPS_LOCK: [fn([char; 2]) -> bool; 3] =
    [|_| false, |letters| letters.iter().all(|letter| letter.is_alphabetic()), |_| true];

impl Layout {
    /// Returns each key's characters, without and with Shift.
    fn keys(&self) -> impl Iterator<Item = [char; 2]> {
        let [plain, shifted] = self.0;
        plain.chars().zip(shifted.chars()).map(|(plain, shifted)| [plain, shifted])
    }

    /// Returns the text that a scanner with this layout sent, given that a computer with the layout `computer` received
    /// it as `typed`.
    fn recover_text(
        &self,
        computer: &Self,
        typed: &str,
        caps_lock: fn([char; 2]) -> bool,
    ) -> Option<String> {
        let keys: Vec<_> = computer.keys().zip(self.keys()).collect();
        let written = |character| {
            let &(characters, written) = keys
                .iter()
                .find(|([plain, shifted], _)| *plain == character || *shifted == character)?;
            let shift = (characters[1] == character) != caps_lock(characters);
            Some(written[usize::from(shift)])
        };
        typed.chars().map(written).collect()
    }
}

/// Returns every text that a scanner may have sent, given that the computer received `typed`.
pub(super) fn candidates(typed: &str) -> impl Iterator<Item = String> {
    let others = OTHERS.iter().flat_map(|other| [(&US, other), (other, &US)]);
    let pairs = std::iter::once((&US, &US)).chain(others);
    pairs.flat_map(move |(scanner, computer)| {
        CAPS_LOCK.iter().filter_map(move |&caps| scanner.recover_text(computer, typed, caps))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_layout_has_all_keys_and_no_character_twice() {
        for Layout(keys) in std::iter::once(&US).chain(&OTHERS) {
            let [plain, shifted] = keys.map(|keys| keys.chars().count());
            assert_eq!((plain, shifted), (47, 47), "{keys:?}");
            let all: std::collections::BTreeSet<char> =
                keys.iter().flat_map(|it| it.chars()).collect();
            assert_eq!(all.len(), 94, "{keys:?}");
        }
    }

    #[test]
    fn text_is_recovered_for_every_layout_and_caps_lock_mode() {
        let text = "RWL1.Zy-_0189aqwmiI";
        let german = "RWL1.Yzß?0189aqwmiI";
        let french = "RZL&:Wy)°à&_çqaz,iI";
        for typed in [text, german, french] {
            assert!(candidates(typed).any(|it| it == text), "{typed}");
        }
        for (scanner, computer) in OTHERS.iter().flat_map(|it| [(&US, it), (it, &US)]) {
            for caps in CAPS_LOCK {
                let pressed = |character| {
                    let mut keys = scanner.keys().zip(computer.keys());
                    let (characters, made) =
                        keys.find(|(characters, _)| characters.contains(&character))?;
                    Some(made[usize::from((characters[1] == character) != caps(made))])
                };
                let typed: Option<String> = text.chars().map(pressed).collect();
                let typed = typed.unwrap();
                assert!(candidates(&typed).any(|it| it == text), "{typed}");
            }
        }
    }
}
