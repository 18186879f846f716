//! Reads the arguments of `etcd_plan`, `etcd_client_plan` and `etcd_patroni` into an enum with a variant for each request.
//!
//! One argument names the variant, and the others are its fields. Their values are converted as those of any module.
//!
//! **Invariant:** an argument that the request has no field for is an error.

use quorate_module::args::{CheckedOn, convert};
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, str_of, to_json};
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer, VariantAccess,
    Visitor,
};
use std::fmt::Display;

/// The argument that selects the cluster, for a host that has no member.
const CLUSTER: &str = "cluster";

const fn module(name: &'static str, summary: &'static str) -> Spec {
    const PARAMS: &[Param] = &[Param::str(CLUSTER)];
    Spec::new(name, summary).collection("quorate").params(PARAMS).any_params()
}

/// The modules that have requests.
pub static SPECS: &[Spec] = &[
    module("etcd_plan", "Plan an operation on an etcd cluster, and return its next step"),
    module("etcd_client_plan", "Check the clients of an etcd cluster, and plan the steps that concern them"),
    module("etcd_patroni", "Make Patronis and vip-managers work with an etcd cluster, or pause them"),
];

/// Why arguments are no request.
#[derive(Debug, PartialEq, Eq)]
pub enum Invalid {
    /// No variant has this name.
    Request(String),
    /// A field is unknown or missing.
    Fields(String),
    /// A value does not have the type of its field.
    Value(String),
}

impl Display for Invalid {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Request(name) => write!(f, "`{name}` is unknown"),
            Self::Fields(why) | Self::Value(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for Invalid {}

impl serde::de::Error for Invalid {
    fn custom<T: Display>(why: T) -> Self {
        Self::Value(why.to_string())
    }

    fn missing_field(name: &'static str) -> Self {
        Self::Fields(format!("it needs `{name}`"))
    }
}

impl From<Invalid> for TaskFailure {
    fn from(invalid: Invalid) -> Self {
        Self::action(format!("invalid request: {invalid}"))
    }
}

/// The request that the argument `selector` names.
pub fn read<Request: DeserializeOwned>(args: &Dict, selector: &str) -> Result<Request, Invalid> {
    let name =
        args.get(selector).map(str_of).ok_or_else(|| Invalid::Fields(format!("it needs `{selector}`")))?;
    let fields = args.iter().map(|(key, value)| (key.json_text().into_owned(), Field(value.clone())));
    let fields = fields.filter(|(key, _)| key != selector && key != CLUSTER).collect();
    Request::deserialize(Arguments { name, fields })
}

/// The default of a field that is on.
pub fn yes() -> bool {
    true
}

/// The default of a timeout, in seconds.
pub fn minute() -> u64 {
    60
}

struct Arguments {
    name: String,
    fields: Vec<(String, Field)>,
}

impl Arguments {
    fn only(&self, known: &[&str]) -> Result<(), Invalid> {
        match self.fields.iter().find(|(key, _)| !known.contains(&key.as_str())) {
            Some((key, _)) => Err(Invalid::Fields(format!("`{}` has no field `{key}`", self.name))),
            None => Ok(()),
        }
    }
}

impl<'de> Deserializer<'de> for Arguments {
    type Error = Invalid;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        if !variants.contains(&self.name.as_str()) {
            return Err(Invalid::Request(self.name));
        }
        visitor.visit_enum(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        self.only(known)?;
        self.deserialize_any(visitor)
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        let given =
            self.fields.into_iter().filter(|(_, field)| !matches!(field.0, Value::Null | Value::Omit));
        visitor.visit_map(MapDeserializer::new(given))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for Arguments {
    type Error = Invalid;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Invalid> {
        Ok((seed.deserialize(self.name.clone().into_deserializer())?, self))
    }
}

impl<'de> VariantAccess<'de> for Arguments {
    type Error = Invalid;

    fn unit_variant(self) -> Result<(), Invalid> {
        self.only(&[])
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Invalid> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Invalid> {
        self.deserialize_any(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        self.deserialize_struct("", known, visitor)
    }
}

/// The value of a field. A mapping, such as the result of another task, may have more entries than its type.
struct Field(Value);

impl Field {
    fn converted(&self, kind: ParamType) -> Result<Self, Invalid> {
        convert(kind, &self.0, CheckedOn::Controller).map(Self).map_err(Invalid::custom)
    }
}

impl IntoDeserializer<'_, Invalid> for Field {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! after_conversion {
    ($($method:ident: $kind:ident,)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
            self.converted(ParamType::$kind)?.deserialize_any(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Field {
    type Error = Invalid;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        let json: serde_json::Value = serde_json::from_str(&to_json(&self.0)).map_err(Invalid::custom)?;
        json.deserialize_any(visitor).map_err(Invalid::custom)
    }

    after_conversion! {
        deserialize_bool: Bool, deserialize_i64: Int, deserialize_u64: Int, deserialize_f64: Float, deserialize_string: Str,
    }

    /// The roles write an empty text for a variable that is not set.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        if self.0.as_str() == Some("") { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        let list = self.converted(ParamType::List)?.0;
        visitor.visit_seq(SeqDeserializer::new(list.as_list().unwrap_or_default().iter().cloned().map(Self)))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        visitor.visit_enum(str_of(&self.0).into_deserializer())
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 u8 u16 u32 f32 char str bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct map struct
        identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;
    use std::collections::BTreeMap;

    #[derive(Debug, PartialEq, serde::Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Request {
        Begin,
        Wait {
            hosts: Vec<String>,
            since: Option<f64>,
            #[serde(default = "minute")]
            timeout: u64,
            #[serde(default = "yes")]
            required: bool,
        },
        Fill {
            keys: BTreeMap<String, String>,
        },
    }

    fn request(args: &Dict) -> Result<Request, String> {
        read(args, "request").map_err(|why| why.to_string())
    }

    #[test]
    fn text_from_the_command_line_gets_the_type_of_its_field() {
        let args = dict! {"request" => "wait", "cluster" => "c", "hosts" => "a,b", "since" => "1.5", "timeout" => "8", "required" => "no"};
        let hosts = vec!["a".to_owned(), "b".to_owned()];
        assert_eq!(
            request(&args),
            Ok(Request::Wait { hosts, since: Some(1.5), timeout: 8, required: false })
        );
    }

    #[test]
    fn field_without_a_value_has_its_default() {
        let args =
            dict! {"request" => "wait", "hosts" => Value::list([]), "since" => "", "timeout" => Value::Null};
        assert_eq!(
            request(&args),
            Ok(Request::Wait { hosts: Vec::new(), since: None, timeout: 60, required: true })
        );
    }

    #[test]
    fn secret_in_a_mapping_arrives_whole() {
        let args = dict! {"request" => "fill", "keys" => dict! {"config" => Value::from("hidden").secret()}};
        assert_eq!(request(&args), Ok(Request::Fill { keys: [("config".into(), "hidden".into())].into() }));
    }

    #[test]
    fn field_of_another_request_is_an_error() {
        for (args, error) in [
            (dict! {"request" => "begin", "hosts" => "a"}, "`begin` has no field `hosts`"),
            (dict! {"request" => "wait", "hosts" => "a", "keys" => "b"}, "`wait` has no field `keys`"),
            (dict! {"request" => "wait"}, "it needs `hosts`"),
            (dict! {"request" => "end"}, "`end` is unknown"),
            (dict! {"hosts" => "a"}, "it needs `request`"),
        ] {
            assert_eq!(request(&args), Err(error.to_owned()));
        }
    }
}
