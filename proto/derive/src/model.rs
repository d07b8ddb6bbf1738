//! A type and its `#[wire(…)]` attributes, parsed and checked.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens as _, format_ident, quote};
use syn::meta::ParseNestedMeta;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{Attribute, Data, DeriveInput, Error, Ident, Member, Path, Result, Token, Type};

/// The conversion between a type and one of its protobuf counterparts.
pub(crate) struct Conversion {
    pub(crate) rust: TokenStream,
    /// The message, oneof or enum.
    pub(crate) wire: TokenStream,
    pub(crate) shape: Shape,
    pub(crate) or_default: bool,
}

pub(crate) enum Shape {
    Struct(Record),
    Oneof(Oneof),
    Enumeration(Vec<Variant>),
}

pub(crate) struct Oneof {
    /// The Rust enum that prost generates for the oneof.
    pub(crate) path: TokenStream,
    /// True if the counterpart is the message around the oneof.
    pub(crate) in_message: bool,
    pub(crate) shared: Vec<Ident>,
    pub(crate) except: Vec<Ident>,
    pub(crate) partial: bool,
    pub(crate) variants: Vec<Variant>,
}

pub(crate) struct Variant {
    pub(crate) ident: Ident,
    pub(crate) case: Ident,
    pub(crate) cases: Vec<Ident>,
    pub(crate) record: Record,
    pub(crate) from: Option<Path>,
    pub(crate) other: bool,
    pub(crate) skip: bool,
}

/// The fields of a struct or a variant, and the message that they are in.
pub(crate) struct Record {
    pub(crate) message: TokenStream,
    pub(crate) fields: Vec<Field>,
    /// The message's fields that `fields` are converted from, excluding those declared as `shared`.
    pub(crate) own: Vec<Ident>,
    pub(crate) except: Vec<Ident>,
}

pub(crate) struct Field {
    pub(crate) member: Member,
    /// Names of the protobuf fields that this field is converted from. Empty if the field is flattened or skipped.
    pub(crate) names: Vec<Ident>,
    pub(crate) options: Options,
}

/// All options of a `#[wire(…)]` attribute. The crate's documentation explains each option.
#[derive(Default)]
pub(crate) struct Options {
    message: Option<Path>,
    oneof: Option<Path>,
    enumeration: Option<Path>,
    instance: Option<Type>,
    name: Option<Ident>,
    except: Vec<Ident>,
    shared: Vec<Ident>,
    cases: Vec<Ident>,
    fields: Vec<Ident>,
    or_default: bool,
    partial: bool,
    other: bool,
    pub(crate) from: Option<Path>,
    pub(crate) into: Option<Path>,
    pub(crate) flatten: bool,
    pub(crate) invalid: bool,
    pub(crate) output_only: bool,
    pub(crate) skip: bool,
}

const ON_STRUCT: &str = "message, except, or_default, instance";
const ON_ENUM: &str = "message, oneof, enumeration, except, shared, partial";
const ON_VARIANT: &str = "name, message, except, cases, from, other, skip";
const ON_FIELD: &str = "name, fields, flatten, from, into, invalid, output_only, skip";

impl Options {
    fn parse(attributes: &[Attribute], allowed: &str) -> Result<Self> {
        let mut options = Self::default();
        for attribute in attributes.iter().filter(|it| it.path().is_ident("wire")) {
            attribute.parse_nested_meta(|meta| options.set(&meta, allowed))?;
        }
        Ok(options)
    }

    fn set(&mut self, meta: &ParseNestedMeta<'_>, allowed: &str) -> Result<()> {
        let key = meta.path.require_ident()?.to_string();
        let list = || {
            let content;
            syn::parenthesized!(content in meta.input);
            Ok::<_, Error>(Vec::from_iter(Punctuated::<_, Token![,]>::parse_terminated(&content)?))
        };
        match allowed.split(", ").find(|it| *it == key) {
            Some("message") => self.message = Some(meta.value()?.parse()?),
            Some("oneof") => self.oneof = Some(meta.value()?.parse()?),
            Some("enumeration") => self.enumeration = Some(meta.value()?.parse()?),
            Some("instance") => self.instance = Some(meta.value()?.parse()?),
            Some("name") => self.name = Some(meta.value()?.parse()?),
            Some("from") => self.from = Some(meta.value()?.parse()?),
            Some("into") => self.into = Some(meta.value()?.parse()?),
            Some("except") => self.except.extend(list()?),
            Some("shared") => self.shared = list()?,
            Some("cases") => self.cases = list()?,
            Some("fields") => self.fields = list()?,
            Some("partial") => self.partial = true,
            Some("other") => self.other = true,
            Some("flatten") => self.flatten = true,
            Some("or_default") => self.or_default = true,
            Some("invalid") => self.invalid = true,
            Some("output_only") => self.output_only = true,
            Some("skip") => self.skip = true,
            _ => return Err(meta.error(format!("unknown option `{key}`; expected {allowed}"))),
        }
        Ok(())
    }
}

impl Conversion {
    /// Returns one conversion for each attribute of the type.
    pub(crate) fn parse_all(input: &DeriveInput) -> Result<Vec<Self>> {
        let attributes = input.attrs.iter().filter(|it| it.path().is_ident("wire"));
        let all = attributes.map(|it| Self::parse(input, it)).collect::<Result<Vec<_>>>()?;
        if all.is_empty() {
            return Err(Error::new(input.ident.span(), "missing #[wire(message = …)]"));
        }
        Ok(all)
    }

    fn parse(input: &DeriveInput, attribute: &Attribute) -> Result<Self> {
        let allowed = if matches!(input.data, Data::Enum(_)) { ON_ENUM } else { ON_STRUCT };
        let Options {
            message,
            oneof,
            enumeration,
            instance,
            except,
            shared,
            partial,
            or_default,
            ..
        } = Options::parse(std::slice::from_ref(attribute), allowed)?;
        let variants = |data: &syn::DataEnum| {
            data.variants.iter().map(|it| Variant::parse(it, &shared)).collect::<Result<Vec<_>>>()
        };
        let one_of = |path: &Path, in_message, variants| {
            let (shared, except) = (shared.clone(), except.clone());
            Shape::Oneof(Oneof { path: v1(path), in_message, shared, except, partial, variants })
        };
        let (wire, shape) = match (&input.data, &message, &oneof, &enumeration) {
            (Data::Struct(data), Some(message), None, None) => {
                let record = Record::parse(&data.fields, v1(message), except.clone(), &[])?;
                (message, Shape::Struct(record))
            }
            (Data::Enum(data), Some(message), None, None) => {
                let module = snake_case(message.require_ident()?);
                (message, one_of(&syn::parse_quote!(#module::Kind), true, variants(data)?))
            }
            (Data::Enum(data), None, Some(oneof), None) => {
                (oneof, one_of(oneof, false, variants(data)?))
            }
            (Data::Enum(data), None, None, Some(path)) => {
                (path, Shape::Enumeration(variants(data)?))
            }
            _ => {
                let expected = "expected one of `message`, `oneof` and `enumeration`";
                return Err(Error::new(attribute.span(), expected));
            }
        };
        let rust = instance.map_or_else(|| input.ident.to_token_stream(), |it| quote!(#it));
        Ok(Self { rust, wire: v1(wire), shape, or_default })
    }
}

impl Variant {
    fn parse(variant: &syn::Variant, shared: &[Ident]) -> Result<Self> {
        let Options { name, message, except, cases, from, other, skip, .. } =
            Options::parse(&variant.attrs, ON_VARIANT)?;
        let case = name.unwrap_or_else(|| variant.ident.clone());
        let mut record = Record::parse(&variant.fields, quote!(__v1::#case), except, shared)?;
        if let Some(message) = &message {
            record.message = v1(message);
        } else if record.own.is_empty() {
            record.message = quote!(__v1::Done);
        }
        Ok(Self { ident: variant.ident.clone(), case, cases, record, from, other, skip })
    }
}

impl Record {
    fn parse(
        fields: &syn::Fields,
        message: TokenStream,
        except: Vec<Ident>,
        shared: &[Ident],
    ) -> Result<Self> {
        let fields = fields.iter().zip(fields.members()).map(Field::parse);
        let fields = fields.collect::<Result<Vec<_>>>()?;
        if let Some(second) = fields.iter().filter(|it| it.options.flatten).nth(1) {
            return Err(Error::new(second.member.span(), "more than one field is flattened"));
        }
        let names = fields.iter().flat_map(|it| &it.names);
        let own = names.filter(|it| !shared.contains(it)).cloned().collect();
        Ok(Self { message, fields, own, except })
    }

    pub(crate) fn flattened(&self) -> Option<&Field> {
        self.fields.iter().find(|it| it.options.flatten)
    }

    /// True if one of the fields is converted from the field `name` of a message.
    pub(crate) fn has(&self, name: &Ident) -> bool {
        self.fields.iter().any(|it| it.names.contains(name))
    }
}

impl Field {
    fn parse((field, member): (&syn::Field, Member)) -> Result<Self> {
        let mut options = Options::parse(&field.attrs, ON_FIELD)?;
        let names = if options.flatten || options.skip {
            Vec::new()
        } else if options.fields.is_empty() {
            Vec::from_iter(options.name.clone().or_else(|| field.ident.clone()))
        } else {
            options.fields.clone()
        };
        options.flatten = names.is_empty() && !options.skip;
        Ok(Self { member, names, options })
    }

    /// Returns a span for generated code, so that the compiler points at the field if its conversion is missing.
    pub(crate) fn span(&self) -> Span {
        Span::call_site().located_at(self.member.span())
    }

    /// Returns the variables that hold the corresponding protobuf fields, as one expression or pattern.
    pub(crate) fn variables(&self) -> TokenStream {
        match self.names.iter().map(variable).collect::<Vec<_>>().as_slice() {
            [] => quote!(__message),
            [one] => quote!(#one),
            several => quote!((#(#several),*)),
        }
    }
}

/// Returns the variable for a field of a message. The prefix keeps it from hiding a function of the same name.
pub(crate) fn variable(name: &Ident) -> Ident {
    format_ident!("__{name}_", span = Span::call_site())
}

fn v1(path: &Path) -> TokenStream {
    quote!(__v1::#path)
}

/// Returns the name of the module that prost generates for a message.
fn snake_case(message: &Ident) -> Ident {
    let mut name = String::new();
    for letter in message.to_string().chars() {
        if letter.is_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    Ident::new(&name, message.span())
}
