//! Containers that name no command, and get that of their image.

use serde_json::{Value, json};

use super::{deployment, injected, refusal, removed, settings, sidecar, work};
use crate::fields::items;
use crate::{ImageConfig, Settings, needed_images};

fn image(entrypoint: &[&str], cmd: &[&str], stop_signal: Option<&str>) -> ImageConfig {
    let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    ImageConfig { entrypoint: owned(entrypoint), cmd: owned(cmd), stop_signal: stop_signal.map(Into::into) }
}

fn settings_with_image(name: &str, config: Result<ImageConfig, String>) -> Settings {
    Settings { images: [(name.to_owned(), config)].into(), ..settings() }
}

/// What the candidate starts, before the container's `args`.
fn wrapped_command(object: &Value) -> Value {
    items(&work(object)["command"]).iter().skip_while(|word| *word != "--").skip(1).cloned().collect()
}

fn images_to_read(object: &Value, settings: &Settings) -> Vec<String> {
    needed_images(&object.to_string(), &[], settings).unwrap().into_iter().collect()
}

#[test]
fn image_command_and_args_combine_like_kubernetes() {
    for (config, args, command) in [
        (image(&["/entry"], &["serve"], None), Value::Null, json!(["/entry", "serve"])),
        (image(&["/entry"], &["serve"], None), json!([]), json!(["/entry", "serve"])),
        (image(&["/entry"], &["serve"], None), json!(["$(OWN)"]), json!(["/entry"])),
        (image(&[], &["serve"], None), json!(["other"]), json!([])),
        (image(&[""], &["serve"], None), Value::Null, json!(["serve"])),
        (
            image(&["sh", "-c"], &["echo $(date) $$"], None),
            Value::Null,
            json!(["sh", "-c", "echo $$(date) $$$$"]),
        ),
    ] {
        let original = deployment(&json!({"command": null, "args": args}));
        let (object, _) = injected(&original, &settings_with_image("work:1", Ok(config)));
        assert_eq!((wrapped_command(&object), &work(&object)["args"]), (command, &args));
        assert_eq!(removed(&object), original);
    }
}

#[test]
fn image_is_read_only_if_command_is_unknown() {
    let without = deployment(&json!({"command": null}));
    assert_eq!(images_to_read(&without, &settings()), ["work:1"]);
    assert!(images_to_read(&deployment(&json!({})), &settings()).is_empty());
    assert!(images_to_read(&without, &sidecar()).is_empty());
    assert!(images_to_read(&without, &Settings { command: vec!["work".into()], ..settings() }).is_empty());

    let pinned = deployment(&json!({"command": null, "image": "work@sha256:0"}));
    let (object, _) =
        injected(&pinned, &settings_with_image("work@sha256:0", Ok(image(&["/entry"], &[], None))));
    assert!(images_to_read(&object, &settings()).is_empty());
    assert_eq!(injected(&object, &settings()).0, object);
}

#[test]
fn recorded_command_is_reused_only_for_same_image() {
    let first = settings_with_image("work:1", Ok(image(&["/one"], &[], Some("SIGQUIT"))));
    let (mut object, report) = injected(&deployment(&json!({"command": null})), &first);
    assert!(report.contains("kubectl set image"), "{report}");
    let (again, report) = injected(&object, &settings_with_image("work:1", Err("it is down".into())));
    assert!(again == object && report.contains("it is down"), "{report}");
    let moved = injected(&object, &settings_with_image("work:1", Ok(image(&["/moved"], &[], None)))).0;
    assert_eq!(wrapped_command(&moved), json!(["/moved"]));

    object["spec"]["template"]["spec"]["containers"][0]["image"] = "work:2".into();
    assert_eq!(images_to_read(&object, &settings()), ["work:2"]);
    assert!(refusal(&object, &settings()).contains("--command"));
    assert!(
        refusal(&object, &settings_with_image("work:2", Err("it is down".into())))
            .ends_with("work:2 cannot be read: it is down")
    );
    assert!(
        refusal(&object, &settings_with_image("work:2", Ok(ImageConfig::default()))).contains("--command")
    );
}

#[test]
fn each_workload_gets_command_of_own_image() {
    let both = json!([
        deployment(&json!({"command": null})),
        deployment(&json!({"command": null, "image": "work:2"}))
    ]);
    let mut settings = settings_with_image("work:1", Ok(image(&["/one"], &[], None)));
    settings.images.insert("work:2".into(), Ok(image(&["/init"], &[], None)));
    let (both, report) = injected(&both, &settings);
    assert_eq!([wrapped_command(&both[0]), wrapped_command(&both[1])], [json!(["/one"]), json!(["/init"])]);
    assert_eq!(report.matches("being process 1").count(), 1, "{report}");
}

#[test]
fn container_stop_signal_overrides_image_stop_signal() {
    for (of_image, of_container, flag) in [
        ("SIGQUIT", None, Some("--stop-signal=SIGQUIT")),
        ("winch", None, Some("--stop-signal=SIGWINCH")),
        ("2", None, Some("--stop-signal=SIGINT")),
        ("SIGQUIT", Some("SIGUSR1"), Some("--stop-signal=SIGUSR1")),
        ("SIGRTMIN+3", None, None),
        ("9", None, None),
    ] {
        let original = deployment(&json!({"command": null, "lifecycle": {"stopSignal": of_container}}));
        let (object, report) =
            injected(&original, &settings_with_image("work:1", Ok(image(&["/entry"], &[], Some(of_image)))));
        let mut words = items(&work(&object)["command"]).iter().filter_map(Value::as_str);
        assert_eq!(words.find(|word| word.starts_with("--stop-signal")), flag);
        assert_eq!(report.contains("cannot stop work by"), flag.is_none(), "{report}");
    }
}

#[test]
fn reinjection_keeps_command_edited_by_user() {
    let settings = settings_with_image("work:1", Ok(image(&["/entry"], &["serve"], None)));
    let (object, _) = injected(&deployment(&json!({"command": null})), &settings);
    let edited = [items(&work(&object)["command"]), &[json!("--own")]].concat();
    for (key, value, command) in [
        ("command", json!(["/own"]), json!(["/own"])),
        ("command", edited.into(), json!(["/entry", "serve", "--own"])),
        ("args", json!(["own"]), json!(["/entry"])),
    ] {
        let mut object = object.clone();
        object["spec"]["template"]["spec"]["containers"][0][key] = value;
        assert_eq!(wrapped_command(&injected(&object, &settings).0), command);
    }
}

#[test]
fn image_with_quorate_exec_is_wrapped_once() {
    const EXEC: &[&str] = &["quorate", "exec", "--"];
    for (entrypoint, args, command) in [
        (EXEC, Value::Null, json!(["serve"])),
        (EXEC, json!(["other"]), json!([])),
        (
            &["tini", "--", "/bin/quorate", "exec", "--", "/entry"],
            Value::Null,
            json!(["tini", "--", "/entry", "serve"]),
        ),
    ] {
        let original = deployment(&json!({"command": null, "args": args}));
        let settings = settings_with_image("work:1", Ok(image(entrypoint, &["serve"], None)));
        let (object, _) = injected(&original, &settings);
        assert_eq!(wrapped_command(&object), command);
        assert_eq!(injected(&object, &settings).0, object);
        assert_eq!(removed(&object), original);
    }

    let original = deployment(&json!({"command": null, "args": null}));
    let given = Settings { command: ["quorate", "exec", "--", "serve"].map(Into::into).into(), ..settings() };
    assert_eq!(wrapped_command(&injected(&original, &given).0), json!(["serve"]));
    assert!(
        refusal(&original, &settings_with_image("work:1", Ok(image(EXEC, &[], None))))
            .contains("names a command")
    );
}

#[test]
fn doubly_wrapped_workload_is_repaired_or_restored() {
    let original = deployment(&json!({"command": null, "args": null}));
    let settings = settings_with_image("work:1", Ok(image(&["quorate", "exec", "--"], &["serve"], None)));
    let (once, _) = injected(&original, &settings);
    let twice = once.to_string().replace(r#""--","serve""#, r#""--","quorate","exec","--","serve""#);
    let twice: Value = twice.parse().unwrap();
    assert_ne!(twice, once);
    assert_eq!((injected(&twice, &settings).0, removed(&twice)), (once, original));
}

#[test]
fn exec_of_image_is_wrapped_only_if_it_runs_job() {
    let original = deployment(&json!({"command": null, "args": null}));
    let starting = |words: &[&str]| settings_with_image("work:1", Ok(image(words, &[], None)));
    for words in [
        &["quorate", "exec", "--ttl=5s", "--", "serve"][..],
        &["sh", "-c", "exec quorate exec -- serve"],
        &["quorate", "exec", "--election", "billing", "--listen", "[::]:1", "--", "serve"],
        &["env", "QUORATE_ELECTION=a", "quorate", "exec", "--", "serve"],
    ] {
        assert!(refusal(&original, &starting(words)).contains("may be a service"), "{words:?}");
    }
    assert!(
        refusal(&original, &starting(&["quorate", "exec", "--once", "--", "job"]))
            .contains("would never run")
    );
    for (words, warns) in [
        (["sh", "-c", "quorate exec --once -- migrate; serve"], true),
        (["sh", "-c", "quorate exec --once --election migrate -- migrate; serve"], false),
    ] {
        let (object, report) = injected(&original, &starting(&words));
        assert_eq!((wrapped_command(&object), report.contains("never leads")), (json!(words), warns));
    }
}
