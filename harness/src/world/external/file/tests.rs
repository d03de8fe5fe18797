//! Tests the keys of target files, and the messages about wrong files.

use super::*;

fn parse(text: &str) -> Result<TargetFile, String> {
    TargetFile::parse(text, Path::new("store/my.toml")).map_err(|error| error.to_string())
}

#[test]
fn three_lines_are_a_valid_target_file() {
    let text = r#"
        nodes  = 3
        start  = "./mystore --listen {ip}:4000 --peers {peers:{ip}:4000}"
        client = "python3 client.py {ip}:4000"
        "#;
    let file = parse(text).unwrap();
    assert_eq!((file.nodes, file.timeout, file.starts_nodes()), (3, TIMEOUT, true));
    assert_eq!(file.folder, Path::new("store"));
    assert!(!parse("client = 'http://localhost:1'").unwrap().starts_nodes());
}

#[test]
fn nodes_can_have_their_own_commands() {
    let text = "start = 'a'\nclient = 'c'\nsetup = 's'\n\
                [node.n1]\nstart = 'first'\n[node.rest]\nsetup = 'copy'\n";
    let file = parse(text).unwrap();
    let of = |number| {
        let commands = file.commands(number);
        (commands.setup.unwrap(), commands.start.unwrap())
    };
    assert_eq!(of(1), ("s".into(), "first".into()));
    assert_eq!(of(2), ("copy".into(), "a".into()));
    assert_eq!(of(3), of(2));
}

#[test]
fn only_the_nodes_of_a_run_need_commands() {
    for (text, part) in [
        ("[node.n1]\nclient = 'c'", "`client` is missing for n2"),
        ("client = 'c'\n[node.n1]\nstart = 's'", "for all nodes or for none"),
    ] {
        assert!(parse(text).unwrap().check_nodes(2).unwrap_err().contains(part));
        assert!(parse(&format!("nodes = 2\n{text}")).unwrap_err().contains(part));
    }
}

#[test]
fn no_daemon_may_start_the_server() {
    let options = [("program".to_owned(), "docker run redis".to_owned())].into();
    let file = |start| format!("client = 'c'\nstart = '{start}'\n[options]\nprogram = 'redis'");
    let check = |start| parse(&file(start)).unwrap().check_start(1, &options);
    assert!(check("exec {program}").unwrap_err().contains("would miss it"));
    assert!(check("exec docker run --rm redis").unwrap_err().contains("would miss it"));
    assert!(check("docker container run redis").is_err() && check("systemctl restart x").is_err());
    assert_eq!(check("./docker-compose/store # not docker run x"), Ok(()));
}

#[test]
fn the_url_of_a_replica_weakens_the_promises() {
    let text = "nodes = 2\nclient = 'postgres://a?isolation=serializable'\n\
                node.n2.client = 'postgres://b?isolation=repeatable-read&writes=a'";
    let promises = parse(text).unwrap().workloads(&BTreeMap::new());
    assert_eq!(promises["append"], "snapshot-isolation");
    assert!(!promises.contains_key("register"));
}

#[test]
fn options_have_defaults_and_can_be_overridden() {
    let file =
        parse("client = 'c {sync} {n-max}'\noptions = { sync = true, n-max = 100 }").unwrap();
    let given = [("sync".to_owned(), "off".to_owned())].into();
    assert_eq!(file.with_options(&given).unwrap()["sync"], "off");
    assert_eq!(file.with_options(&given).unwrap()["n-max"], "100");
    let unknown = [("snyc".to_owned(), "off".to_owned())].into();
    assert!(file.with_options(&unknown).unwrap_err().contains("`sync`"));
    let with = |value: &str| file.with_options(&[("sync".to_owned(), value.to_owned())].into());
    assert!(with("{data}/x").unwrap_err().contains("contains {data}"));
    assert!(with("{all:x}").unwrap_err().contains("contains {all:…};"));
    assert_eq!(with("${ip} %{ip}").unwrap()["sync"], "${ip} %{ip}");
}

#[test]
fn errors_name_the_place_and_the_fix() {
    for (text, place, parts) in [
        ("client = 'c'\n  strat = 'x'", "2:3", ["unknown key `strat`", "`start`"]),
        ("client = 'c {iq}'", "1:13", ["placeholder `{iq}`", "`{ip}`"]),
        ("client = 'c'\nstart = 's'\n[node.n1]\nstart = '{dta}'", "4:10", ["{dta}", "`{data}`"]),
        ("client = 'c'\nnodes = 99", "2:9", ["whole number", "25"]),
        ("client = 'c'\nnodes = '3'", "2:9", ["whole number", "25"]),
        ("client = 'c'\nnodes = 3\nmax_nodes = 1", "3:13", ["less than `nodes`", "raise it"]),
        ("client = 7", "1:10", ["`client`", "text in quotes"]),
        ("client = 'c'\ntimeout = 0", "2:11", ["`timeout`", "seconds"]),
        ("client = 'c'\nrecovery = 7200", "2:12", ["`recovery`", "up to 3600"]),
        ("client = 'c'\n[options]\nstart = 'x'", "3:1", ["`start`", "above `[options]`"]),
        ("client = 'c'\n[node.first]\nstart = 'x'", "2:7", ["`first`", "[node.rest]"]),
        ("client = 'c'\nmin = 'long'", "2:7", ["`min`", "\"2m\""]),
        ("client = 'c'\npromises = { register = '{modle}' }", "2:25", ["{modle}", "model"]),
        ("client = 'c'\nnemesis = 'kill,puase'", "2:11", ["puase", "`pause`"]),
        ("start = 'c'", "1:1", ["`client` is missing", "JSON lines"]),
        ("client = 'c", "1:", ["invalid TOML", ""]),
        ("promises = { registre = 'linearizable' }", "1:14", ["registre", "`register`"]),
        ("promises = { register = 'lineraizable' }", "1:25", ["lineraizable", "`linearizable`"]),
    ] {
        let error = parse(text).expect_err(text);
        assert!(error.starts_with(&format!("store/my.toml:{place}")), "{text}\n{error}");
        assert!(parts.iter().all(|part| error.contains(part)), "{text}\n{error}");
    }
}

#[test]
fn urls_of_nodes_elsewhere_have_ports() {
    for (client, expected) in [
        ("postgres://u@{ip}/db?writes={first}", "postgres://u@{ip}:5432/db?writes={first}:5432"),
        ("mysql://{ip}:7/db?writes={first}", "mysql://{ip}:7/db?writes={first}:7"),
        ("mysql://{ip}:7{count}?writes={first}", "mysql://{ip}:7{count}?writes={first}:7{count}"),
        ("postgres://{all:{ip}:7}?writes={first}", "postgres://{all:{ip}:7}?writes={first}:7"),
        ("postgres://{ip}:7,{peers:{ip}}/db", "postgres://{ip}:7,{peers:{ip}:7}/db"),
        ("redis://{ip}", "redis://{ip}:6379"),
        ("./client {ip} redis://{first}", "./client {ip} redis://{first}"),
    ] {
        let mut file = parse(&format!("client = '{client}'")).unwrap();
        file.move_to(Site::Ssh { hosts: Vec::new() }, 2).unwrap();
        assert_eq!(file.commands(2).client.unwrap(), expected);
    }
}

#[test]
fn files_that_do_not_fit_a_site_are_refused() {
    let mut single = parse("start = 'server'\nclient = 'client'").unwrap();
    assert!(single.move_to(Site::Ssh { hosts: Vec::new() }, 3).is_err());
    let mut cleans = parse("cleanup = 'rm -r {data}/*'\nclient = 'client'").unwrap();
    let compose = Site::Compose { file: String::new(), services: Vec::new() };
    assert!(cleans.move_to(compose, 1).is_err());
}
