//! The rate limits by name, their quotas, and the settings that change them.

use std::fmt;
use std::str::FromStr;

/// Units of a quota's period, largest first.
const UNITS: [(char, u32); 4] = [('d', 24 * 60 * 60), ('h', 60 * 60), ('m', 60), ('s', 1)];

/// A number of requests per time window. All of them may come in one burst. As text it is `100/1m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    pub requests: u32,
    pub(super) window_s: u32,
}

impl Quota {
    pub const REQUESTS_MAX: u32 = 1_000_000;
    pub const WINDOW_S_MAX: u32 = 24 * 60 * 60;

    pub const fn new(requests: u32, window_s: u32) -> Self {
        assert!(requests > 0 && window_s > 0, "a quota must not be zero");
        Self { requests, window_s }
    }

    /// Returns `None` if a number is zero or above its limit.
    pub fn checked(requests: u32, window_s: u32) -> Option<Self> {
        let fits = (1..=Self::REQUESTS_MAX).contains(&requests)
            && (1..=Self::WINDOW_S_MAX).contains(&window_s);
        fits.then_some(Self { requests, window_s })
    }

    pub const fn requests(self) -> u32 {
        self.requests
    }

    pub const fn window_s(self) -> u32 {
        self.window_s
    }
}

impl fmt::Display for Quota {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = UNITS.into_iter().find(|(_, seconds)| self.window_s.is_multiple_of(*seconds));
        let (unit, seconds) = whole.unwrap_or(('s', 1));
        write!(formatter, "{}/{}{unit}", self.requests, self.window_s / seconds)
    }
}

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (requests, period) = text.split_once('/')?;
            let (count, seconds) = UNITS
                .into_iter()
                .find_map(|(unit, seconds)| Some((period.strip_suffix(unit)?, seconds)))?;
            Self::checked(requests.parse().ok()?, count.parse::<u32>().ok()?.checked_mul(seconds)?)
        };
        let wrong = "a quota must have 1 to 1000000 requests and a period from 1s to 1d, such as 100/1m or 20/1h";
        parse().ok_or_else(|| wrong.to_owned())
    }
}

/// A named rate limit. Each policy has its own quota and its own buckets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Policy {
    /// Requests of one user.
    User,
    /// Requests of one user to the door routes. All door phones of an event may share one API key, and then count as
    /// one user.
    Door,
    /// Authenticated requests from one address, of all users behind it together.
    Address,
    /// Requests from one address without a token.
    Anonymous,
    /// Sign-in attempts from one address; `SignInAccount` counts those for one account.
    SignIn,
    SignInAccount,
    /// Attempts to enter an SMS verification code for one account.
    CodeAccount,
    /// SMS verification codes for all users together, since each one costs money.
    PhoneCode,
    /// Attempts by one user to enter access or promotion codes that do not exist.
    WrongCode,
    /// New accounts from one address.
    Register,
    /// Guests' holds and promotion codes from one address; `GuestAccount` counts them by email address.
    Guest,
    GuestAccount,
    /// Emails and SMS codes requested from one address; `MailAccount` counts those to one account or phone number.
    Mail,
    MailAccount,
    /// Emails that alert one account to changes.
    ChangeAccount,
    /// Lookups of API keys and booking tokens from one address.
    Key,
    /// Requests from one address for pictures that are not in the cache.
    Picture,
    /// Pictures that one organisation uploads.
    Upload,
    /// Unsigned webhooks from one address.
    ProviderWebhook,
    /// Requests with the API key of an organisation's own shop, instead of `User`, `Address` and `Key`.
    Shop,
    /// Requests with a shop's API key that act for one customer.
    ShopCustomer,
    /// Requests with an API key that has a quota of its own, instead of `User`, `Door`, `Address` and `Key`.
    ApiKey,
}

impl Policy {
    /// The policies whose quota is a setting, in the order of their declaration.
    pub const SETTINGS: [Self; 21] = [
        Self::User,
        Self::Door,
        Self::Address,
        Self::Anonymous,
        Self::SignIn,
        Self::SignInAccount,
        Self::CodeAccount,
        Self::PhoneCode,
        Self::WrongCode,
        Self::Register,
        Self::Guest,
        Self::GuestAccount,
        Self::Mail,
        Self::MailAccount,
        Self::ChangeAccount,
        Self::Key,
        Self::Picture,
        Self::Upload,
        Self::ProviderWebhook,
        Self::Shop,
        Self::ShopCustomer,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Door => "door",
            Self::Address => "address",
            Self::Anonymous => "anonymous",
            Self::SignIn => "sign-in",
            Self::SignInAccount => "sign-in-account",
            Self::CodeAccount => "code-account",
            Self::PhoneCode => "phone-code",
            Self::WrongCode => "wrong-code",
            Self::Register => "register",
            Self::Guest => "guest",
            Self::GuestAccount => "guest-account",
            Self::Mail => "mail",
            Self::MailAccount => "mail-account",
            Self::ChangeAccount => "change-account",
            Self::Key => "key",
            Self::Picture => "picture",
            Self::Upload => "upload",
            // Clients see this name in the rate limit headers.
            Self::ProviderWebhook => "notice",
            Self::Shop => "shop",
            Self::ShopCustomer => "shop-customer",
            Self::ApiKey => "api-key",
        }
    }

    pub const fn default_quota(self) -> Quota {
        match self {
            // This quota is taken from the reference design.
            Self::User | Self::Anonymous | Self::ApiKey => Quota::new(100, 60),
            // These quotas are high, because a whole school or office may share one address, and all door phones one
            // key.
            Self::Address | Self::Door | Self::Key => Quota::new(1_000, 60),
            // Enough for a thousand purchases a minute, with several thousand viewers of the seats.
            Self::Shop => Quota::new(20_000, 60),
            Self::ShopCustomer => Quota::new(5_000, 60),
            Self::ProviderWebhook => Quota::new(600, 60),
            // A list of events shows dozens of posters at once.
            Self::Picture => Quota::new(300, 60),
            Self::Upload => Quota::new(200, 24 * 60 * 60),
            Self::SignIn | Self::CodeAccount | Self::WrongCode => Quota::new(20, 10 * 60),
            // Higher than the limit per address, so that guesses from one address can't lock the user out.
            Self::SignInAccount => Quota::new(100, 10 * 60),
            Self::Register | Self::Mail | Self::ChangeAccount => Quota::new(20, 60 * 60),
            Self::PhoneCode => Quota::new(1_000, 24 * 60 * 60),
            Self::MailAccount => Quota::new(5, 60 * 60),
            // Enough for a family behind one address on the day of a sale, but not for holding a whole hall.
            Self::Guest => Quota::new(60, 10 * 60),
            Self::GuestAccount => Quota::new(20, 60 * 60),
        }
    }

    /// True if every request asks the store. These limits are small or guard secrets, and their requests are rare.
    pub(super) const fn is_exact(self) -> bool {
        !matches!(
            self,
            Self::User
                | Self::Door
                | Self::Address
                | Self::Anonymous
                | Self::Key
                | Self::Picture
                | Self::ProviderWebhook
                | Self::Shop
                | Self::ShopCustomer
                | Self::ApiKey
        )
    }
}

/// The limits that a route's requests count towards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RateLimit {
    /// The limits of the user and of the address.
    General,
    /// Like `General`, with the higher quota of door staff.
    Door,
    /// The general limits, and this one by address.
    Also(Policy),
    /// The general limits, and `Policy::Guest` for callers without an account: a guest gets a new user id with each hold.
    Guests,
    /// Only this limit, by address.
    Only(Policy),
    Unlimited,
}

/// A policy's quota as a setting, such as `user=100/1m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaSetting(Policy, Quota);

impl FromStr for QuotaSetting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, quota) =
            text.split_once('=').ok_or("must be NAME=REQUESTS/PERIOD, such as user=100/1m")?;
        let Some(policy) = Policy::SETTINGS.into_iter().find(|it| it.name() == name.trim()) else {
            let names = Policy::SETTINGS.map(Policy::name).join(", ");
            return Err(format!("unknown quota {name:?}; choose one of {names}"));
        };
        Ok(Self(policy, quota.trim().parse()?))
    }
}

/// The quotas of all policies. As text it is the list of their settings.
#[derive(Clone, Debug, Default)]
pub struct Quotas {
    /// The quotas that the operator has set, by policy.
    set: [Option<Quota>; Policy::SETTINGS.len()],
}

impl Quotas {
    /// Returns the defaults with these changes. Of two settings for one policy, the later counts.
    pub fn new(settings: &[QuotaSetting]) -> Self {
        let mut quotas = Self::default();
        for &QuotaSetting(policy, quota) in settings {
            quotas.set[policy as usize] = Some(quota);
        }
        quotas
    }

    pub fn of(&self, policy: Policy) -> Quota {
        self.setting(policy).unwrap_or_else(|| policy.default_quota())
    }

    /// True if `Policy::Shop` replaces `policy` for a shop's key. A default never overrules an operator's setting.
    pub(super) fn shop_replaces(&self, policy: Policy) -> bool {
        self.setting(Policy::Shop).is_some() || self.setting(policy).is_none()
    }

    fn setting(&self, policy: Policy) -> Option<Quota> {
        self.set.get(policy as usize).copied().flatten()
    }
}

impl fmt::Display for Quotas {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings = Policy::SETTINGS.map(|it| format!("{}={}", it.name(), self.of(it)));
        formatter.write_str(&settings.join(", "))
    }
}
