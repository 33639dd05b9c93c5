//! Runs the scripts that clients load in Lua 5.1, with the conversions of Redis.

#![expect(clippy::cast_possible_truncation, reason = "Redis and its library `bit` truncate, too")]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use mlua::{ExternalResult, Function, IntoLua, Lua, LuaString, Table, Value, Variadic};
use serde_json::Value as Json;

use super::resp::{Bytes, Outcome, Reply, number};
use super::server::Server;

/// In dispatch.lua, and what makes it skip the fast path.
const WITHOUT_FAST_PATH: (&str, &str) =
    ("pcall(pass_request, number, fast_handlers, new_fast_handler)", "false");

pub(crate) struct Scripts {
    lua: Lua,
    run: Function,
    server: Arc<Mutex<Server>>,
    pub(super) by_hash: BTreeMap<Bytes, Script>,
    /// A text of the scripts, and what replaces it.
    pub(crate) planted: Option<(&'static str, &'static str)>,
    /// Whether the fast path is compared with the rules.
    pub(crate) compares_fast_path: bool,
}

pub(super) struct Script {
    function: Function,
    without_fast_path: Option<Function>,
}

impl Scripts {
    pub(super) fn new(server: Arc<Mutex<Server>>) -> Self {
        let lua = Lua::new();
        let run = lua
            .load(include_str!("environment.lua"))
            .call(host_functions(&lua, Arc::clone(&server)).unwrap())
            .unwrap();
        Self { lua, run, server, by_hash: BTreeMap::new(), planted: None, compares_fast_path: false }
    }

    /// Returns its hash.
    pub(super) fn load(&mut self, text: &[u8]) -> String {
        let hash = sha1(text);
        self.by_hash.entry(hash.clone().into()).or_insert_with(|| {
            let compile = |text: &str| self.lua.load(text).set_name("script").into_function().unwrap();
            let text = str::from_utf8(text).unwrap().replacen("#!", "--", 1);
            let without_fast_path = text.replace(WITHOUT_FAST_PATH.0, WITHOUT_FAST_PATH.1);
            assert_eq!(without_fast_path != text, text.contains("fast_path/"), "dispatch.lua has changed");
            match self.planted {
                Some((from, to)) => Script {
                    function: compile(&without_fast_path.replace(from, to)),
                    without_fast_path: None,
                },
                None => Script {
                    function: compile(&text),
                    without_fast_path: (self.compares_fast_path && without_fast_path != text)
                        .then(|| compile(&without_fast_path)),
                },
            }
        });
        hash
    }

    pub(super) fn evaluate(&self, hash: &[u8], key_count: &[u8], words: &[Bytes]) -> Outcome {
        let script = self.by_hash.get(hash).ok_or("NOSCRIPT No matching script. Please use EVAL.")?;
        let list =
            |words: &[Bytes]| self.lua.create_sequence_from(words.iter().map(LuaString::wrap)).unwrap();
        let (keys, arguments) = words.split_at(number(key_count)?);
        let call = |function| to_reply(&self.run.call((function, list(keys), list(arguments))).unwrap());
        let Some(without_fast_path) = &script.without_fast_path else { return Ok(call(&script.function)) };
        let server = || self.server.lock().unwrap();
        let copy = server().without_messages();
        let real = std::mem::replace(&mut *server(), copy);
        let expected = call(without_fast_path);
        let copy = std::mem::replace(&mut *server(), real);
        let reply = call(&script.function);
        assert!(
            reply == expected && server().keyspace == copy.keyspace,
            "the fast path differs for {}:\n{}\nThe rules:\n{}",
            words.join(&b' ').escape_ascii(),
            describe(&reply, &server()),
            describe(&expected, &copy)
        );
        Ok(reply)
    }
}

fn describe(reply: &Reply, server: &Server) -> String {
    let mut bytes = Vec::new();
    reply.encode(&mut bytes);
    format!("{}\n{}", bytes.escape_ascii(), server.keyspace)
}

fn host_functions(lua: &Lua, server: Arc<Mutex<Server>>) -> mlua::Result<Table> {
    let pcall = move |_: &Lua, words: Variadic<Value>| {
        let words: Vec<Bytes> = words.iter().map(to_word).collect();
        Ok(server.lock().unwrap().run(&words).unwrap_or_else(Reply::Error))
    };
    let decode = |lua: &Lua, text: LuaString| {
        from_json(lua, &serde_json::from_slice(&text.as_bytes()).into_lua_err()?)
    };
    let bxor = |_: &Lua, numbers: Variadic<i64>| Ok(numbers.iter().fold(0, |all, one| all ^ one) as i32);
    let rshift = |_: &Lua, (bits, by): (i64, u32)| Ok(((bits & 0xffff_ffff) >> by) as i32);
    let host = lua.create_table()?;
    host.set("pcall", lua.create_function(pcall)?)?;
    host.set("sha1hex", lua.create_function(|_, text: LuaString| Ok(sha1(&text.as_bytes())))?)?;
    host.set("decode", lua.create_function(decode)?)?;
    host.set("encode", lua.create_function(|_, value: Value| Ok(to_json(&value).to_string()))?)?;
    host.set("null", Value::NULL)?;
    host.set("bxor", lua.create_function(bxor)?)?;
    host.set("rshift", lua.create_function(rshift)?)?;
    Ok(host)
}

fn sha1(text: &[u8]) -> String {
    sha1_smol::Sha1::from(text).digest().to_string()
}

fn to_word(value: &Value) -> Bytes {
    match value {
        Value::String(text) => text.as_bytes().to_vec(),
        Value::Integer(number) => number.to_string().into(),
        Value::Number(number) => number.to_string().into(),
        _ => panic!("a script has put {value:?} into a command"),
    }
}

impl IntoLua for Reply {
    fn into_lua(self, lua: &Lua) -> mlua::Result<Value> {
        match self {
            Self::Nil => Ok(Value::Boolean(false)),
            Self::Status(text) => lua.create_table_from([("ok", text)]).map(Value::Table),
            Self::Error(text) => lua.create_table_from([("err", text)]).map(Value::Table),
            Self::Integer(number) => Ok(Value::Integer(number)),
            Self::Bulk(bytes) => lua.create_string(bytes).map(Value::String),
            Self::Array(items) | Self::Map(items) | Self::Push(items) => items.into_lua(lua),
        }
    }
}

fn to_reply(value: &Value) -> Reply {
    match value {
        Value::Boolean(true) => Reply::Integer(1),
        Value::Integer(number) => Reply::Integer(*number),
        Value::Number(number) => Reply::Integer(*number as i64),
        Value::String(text) => Reply::bulk(&*text.as_bytes()),
        Value::Table(table) => {
            let field = |name| table.raw_get::<Option<String>>(name).unwrap();
            let items =
                || Reply::Array(table.sequence_values().map(|item| to_reply(&item.unwrap())).collect());
            field("err").map(Reply::Error).or_else(|| field("ok").map(Reply::Status)).unwrap_or_else(items)
        }
        _ => Reply::Nil,
    }
}

fn from_json(lua: &Lua, json: &Json) -> mlua::Result<Value> {
    let inner = |json| from_json(lua, json).unwrap();
    match json {
        Json::Null => Ok(Value::NULL),
        Json::Bool(truth) => truth.into_lua(lua),
        Json::Number(number) => number.as_f64().into_lua(lua),
        Json::String(text) => text.as_str().into_lua(lua),
        Json::Array(items) => lua.create_sequence_from(items.iter().map(inner)).map(Value::Table),
        Json::Object(fields) => lua
            .create_table_from(fields.iter().map(|(name, json)| (name.as_str(), inner(json))))
            .map(Value::Table),
    }
}

fn to_json(value: &Value) -> Json {
    match value {
        Value::Integer(number) => (*number).into(),
        Value::String(text) => text.to_string_lossy().into(),
        Value::Table(table) if table.raw_len() == 0 => {
            let fields: BTreeMap<String, Value> = table.pairs().map(Result::unwrap).collect();
            fields.iter().map(|(name, field)| (name, to_json(field))).collect()
        }
        Value::Table(table) => table.sequence_values().map(|item| to_json(&item.unwrap())).collect(),
        _ => panic!("the simulated voter cannot encode {value:?}"),
    }
}
