"""For a present module, the released names that have left it, by their new homes; `_moved.py` serves them."""

RETIRED = "blinkchamber._retired"
CLIENTS = "blinkchamber._retired_clients"
LEFT: dict[str, dict[str, str]] = {
    "blinkchamber.chart.description": {"blinkchamber.chart.as_platform_file": "printed"},
    "blinkchamber.chart.vault_program": {"blinkchamber.chart.programs": "ANSWERS_WITHIN_S"},
    "blinkchamber.cli.platform_commands": {"blinkchamber.cli.extended": "rollback"},
    "blinkchamber.cluster.cluster_life": {"runs.jobs": "fetch"},
    "blinkchamber.components.identity": {"products.identity.server": "discovery"},
    "blinkchamber.components.postgresql": {"products.postgresql.server": "PROMOTION_MS REPLICATION REPMGR TROUBLE"},
    "blinkchamber.components.redis": {
        "products.redis.server": "INFO_MS ROLES TICK_MS TICKS connection",
        CLIENTS: "version",
    },
    "blinkchamber.conformance.exposure": {RETIRED: "SHORTEST writings_in"},
    "blinkchamber.load.measure": {"clients.locust": "USERS headless own"},
    "blinkchamber.node_driver.faults": {"blinkchamber.node_driver.verbs": "HostVerbs"},
    "blinkchamber.node_driver.nodes": {"blinkchamber.node_driver.verbs": "Admission"},
    "blinkchamber.servers.certificate_secrets": {"blinkchamber.cluster.generated": "WEBHOOK"},
    "cli": {
        "cli.completion": "complete",
        "blinkchamber.cli.platform_commands": "execute logs start status stop",
        "blinkchamber.cli.suite_commands": "conformance load procedures",
    },
    "cli.cluster_commands": {"blinkchamber.cli.platform_commands": "packages"},
    "cli.completion": {"blinkchamber.cli.completion": "platforms instances values"},
    "cli.errors": {"platforms.redaction": "NAMED PATTERNS LEFT_OUT SHORTEST"},
    "cli.help_page": {RETIRED: "TASKS"},
    "cli.options": {"blinkchamber.cli.options": "values_options or_in_cluster instance_argument"},
    "cli.run_commands": {"blinkchamber.cli.suite_commands": "conformance soak procedures load"},
    "clients.__main__": {CLIENTS: "PATHS"},
    "clients.applications": {
        "products.postgresql.applications": "psycopg_pool_client sqlalchemy_client make_table INSERT",
        "products.redis.store": "redis_client sentinel_client REDIS_KEY",
        "products.vault.applications": "hvac_client",
        CLIENTS: "CLIENTS SWEEPER",
    },
    "clients.prober": {
        "products.postgresql.writer": "PatientPostgresql",
        "products.redis.writer": "PatientRedis",
        "products.vault.writer": "DirectVault LEADER_WITHIN",
    },
    "clients.spec": {
        "products.postgresql.libpq": "PostgresqlRoute",
        "products.vault.writer": "VaultRoute",
        "products.redis.link": "RedisRoute",
        "products.identity.route": "LoginRoute OpenIdRoute",
        "blinkchamber.clients.routes": "MailRoute EventsRoute",
        "clients.workload": "LOGIN BYSTANDER DEADLINE LOGIN_DEADLINE PATIENT_PACE LAST_ANSWER usable_paths login_path",
        CLIENTS: "focus_paths bystander_paths patient_paths OUR_STORES",
        "blinkchamber.runs.extras": "EVENT EVENT_DEADLINE EDGE_PATHS NODE_PATHS",
        "companions.address_book": "read_book update_instances follow LOOK_EVERY_S",
        RETIRED: "CLUSTER_PACE pace paced",
    },
    "clients.stores": {
        CLIENTS: "SHIPPED",
        "products.postgresql.store": "Postgresql",
        "products.redis.store": "Redis",
        "products.vault.store": "Vault",
    },
    "clients.stores.final_reads": {
        "products.vault.store": "LIST_WITHIN_S",
        "blinkchamber.clients.restore": "RESTORED read_restored",
        CLIENTS: "READERS Rows Lists Secrets",
    },
    "clients.workload": {
        "products.postgresql.description": "TABLES",
        "blinkchamber.clients.routes": "login_route mail_route events_route",
        "blinkchamber.clients.events": "event_reads",
        CLIENTS: "openid_route",
    },
    "components": {"blinkchamber.components": "ALL NAMES", "blinkchamber.components.deployed": "Group"},
    "components.asking": {
        "products.postgresql.libpq": "SqlLink",
        "products.redis.link": "CommandLink TIMEOUT_S command connection",
        CLIENTS: "link reply",
    },
    "components.server": {
        RETIRED: "Described Foreign",
        "products.redis.server": "Commands",
        "products.postgresql.server": "Sql Pooler",
        "blinkchamber.components.deployed": "Group LocalPlan",
    },
    "components.tls": {"products.postgresql.libpq": "for_libpq", "products.redis.server": "for_redis"},
    "environment": {
        "locations": "IN_CHECKOUT ROOT PLATFORM EXPERIMENTS LOADTESTS RUNS",
        "blinkchamber.locations": "CHART SUITES SCRIPTS",
        "version": "WRITTEN UNKNOWN commit",
        "pip_settings": "PACKAGE_SOURCES for_pip pip_settings",
        "terminal": "SPELLED ENCODING use_utf8",
        "ownership": "usual_umask give_back give_back_at_exit",
    },
    "faults": {RETIRED: "IN_NAMESPACES NAMES OF_NODES OF_CLUSTER OF_RELEASE BY_CLUSTER MODULES"},
    "faults.disks": {"blinkchamber.faults.full_disk": "FullDisk"},
    "faults.switchover": {"injection.in_cluster": "HandOver", "injection.stages": "check_successor"},
    "injection.agent.node": {"blinkchamber.node_driver.nodes": "Machine"},
    "injection.agent.partition": {"blinkchamber.node_driver.nodes": "Uplink"},
    "injection.agent.verbs": {"injection.guardian": "Guardian"},
    "injection.in_cluster": {
        "platforms.kubernetes.agent_client": "CONTACT_EVERY_S",
        "blinkchamber.faults.nodes": "NodeFault",
        "blinkchamber.faults.replace_ca": "ReplacedCa",
    },
    "injection.journal": {"blinkchamber.cluster.move_to_worker": "unmarked"},
    "injection.stages": {
        "blinkchamber.faults.failover_logs": "Failover logged_at POLL_S LONGEST_LINE CLOCK OLDEST_S",
        "blinkchamber.faults.switching": "leader_of switch_over",
        "blinkchamber.actions": "consumer_mid_batch",
        "blinkchamber.clients.mid_batch": "WITHIN_S HOLD WAITS IN_HAND EVENTS_DATABASE",
    },
    "instances": {"blinkchamber._retired_targets": "is_ours"},
    "judgement.checkers.applications": {RETIRED: "LONG_NS GOES_ON"},
    "judgement.checkers.coverage": {RETIRED: "OTHERS_SHARE SUCCESSES BYSTANDER_SUCCESSES LOGINS_WITHOUT_LOAD"},
    "judgement.checkers.outage": {RETIRED: "STAYS_UP_NS STAYS_UP_SUCCESSES STAYS_UP_SLOW_NS"},
    "judgement.checkers.proof": {"blinkchamber.checkers.injector": "refused"},
    "judgement.checkers.rounds": {RETIRED: "STORES"},
    "judgement.kinds": {RETIRED: "ANYWHERE Tags tags_in"},
    "judgement.machine": {RETIRED: "OTHERS_SHARE"},
    "judgement.promises": {"blinkchamber.promised": "PROMISES", RETIRED: "FOR_USERS_EXPERIMENTS"},
    "judgement.recorded_run": {"report.verdict_view": "title"},
    "observer.processes": {
        "blinkchamber.samplers": "COUNTED ORPHANED_S CpuSampler OthersSampler read_processes",
        "observer.machine": "STAT STEAL StealSampler",
    },
    "platforms": {
        "blinkchamber.chart.description": "entrance",
        "blinkchamber.cluster.chart_names": "WHOLE_NODE FROM_HOST",
    },
    "platforms.holding": {"blinkchamber.local.target": "refuse_while_held"},
    "platforms.interface": {
        "blinkchamber.chart.description": "entrance",
        "blinkchamber.cluster.chart_names": "WHOLE_NODE FROM_HOST",
    },
    "platforms.kubernetes.agent_placement": {"blinkchamber.cluster.release_rights": "drop_refused_priority"},
    "platforms.kubernetes.allowing": {"blinkchamber.cluster.release_rights": "allow guard command_options"},
    "platforms.kubernetes.changes": {
        "blinkchamber.cluster.release_changes": "scale account made_again delete_account apply_account"
    },
    "platforms.kubernetes.described": {
        "products.identity.entry": "ZITADEL",
        "platforms.kubernetes.described_target": "DescribedTarget",
        "platforms.kubernetes.described_job": "DescribedJob",
    },
    "platforms.kubernetes.described_target": {"products.postgresql.description": "TABLES"},
    "platforms.kubernetes.inventory": {RETIRED: "PORTS"},
    "platforms.kubernetes.job": {"report.junit": "CONFORMANCE"},
    "platforms.kubernetes.listing": {
        "blinkchamber.cluster.release_listing": "WORKLOADS_FRESH_S PORTS NOWHERE PART_OF workloads pods unready"
    },
    "platforms.kubernetes.manifests": {"blinkchamber.cluster.release_manifests": "config_map"},
    "platforms.kubernetes.names": {
        "blinkchamber.cluster.chart_names": (
            "PLATFORM_NAMESPACES LATER STARTS_AS_ROOT RELEASE PART_OF IDENTITY INJECTOR APP_ROLE "
            "CONFORMANCE_ACCOUNT STRANGER SECRETS CA VALUES VAULT_INIT HOST PREFIX is_kind selects_kind "
            "cluster_of kept kept_images"
        )
    },
    "platforms.kubernetes.products": {
        RETIRED: "GUESSES OTHER_KEYS POOLER_PORTS PORT_NAMES PORTS PRODUCTS VARIABLES",
        "components.signs": "COMPONENT INSTANCE IN_FRONT NAME UNKNOWN Product Variables",
        "products.postgresql.description": "CRUNCHY",
    },
    "platforms.kubernetes.target": {"blinkchamber.cluster.target": "ENDPOINTS state_of"},
    "platforms.platform_file": {
        RETIRED: "IN_THE_FILE KINDS LABEL SCHEMA STORE TLS Kind kind_of",
        "products.identity.entry": "ISSUER ZITADEL",
    },
    "products.postgresql.writer": {CLIENTS: "options_of"},
    "report.answers": {RETIRED: "REDIS_WRITES"},
    "report.chart_round": {"blinkchamber.metrics_chart": "metrics"},
    "report.conditions": {"judgement.earlier_runs": "FAILOVER_SCRIPTS"},
    "report.likely_settings": {"components.advice": "LOST"},
    "report.terminal": {"judgement.earlier_runs": "OUR_SCRIPTS"},
    "runs.experiment": {"judgement.kinds": "SUFFIXES"},
    "runs.experiment_environment": {RETIRED: "DROPPED"},
    "runs.from_file": {"runs.for_platform": "STORM_S"},
    "runs.plan": {"runs.experiment": "DEFAULT NEEDS_CLUSTER known", RETIRED: "REDIS_SETS"},
    "runs.preflight": {"products.identity.trial": "LOGIN_WITHIN_S"},
    "runs.round": {
        "runs.scratch": "CLEAN_WITHIN_S",
        "runs.streams": "LOOK_EVERY_S",
        "runs.preflight": "STEADY_WITHIN_S",
        "blinkchamber.runs.extras": "MOVER",
        RETIRED: "Calm CALM_S FEW NEEDED STAYS_UP",
    },
    "runs.run": {RETIRED: "Terms versions", "blinkchamber.runs.run": "run"},
    "runs.run_folder": {
        "blinkchamber.runs.suites": "INTERRUPTED SHIPPED own try_files",
        "blinkchamber.chart.stand_ins": "STAND_INS LOCAL_STAND_INS OPTIONAL_STAND_INS",
    },
    "runs.specs": {
        "blinkchamber.runs.extras": "EDGE_PATHS NODE_PATHS",
        "clients.workload": "clients login_path",
        "blinkchamber.clients.routes": "events_route login_route mail_route",
    },
    "runs.storm_plan": {RETIRED: "VICTIMS"},
    "runs.streams": {RETIRED: "Calm CALM_S FEW NEEDED OPEN STAYS_UP"},
    "text_files": {
        "yaml_files": "LOADER load load_all read_yaml parsed",
        "schemas": "Schema NEAR problems keys below did_you_mean",
    },
}
"""A module is named below `chaosblink`, unless it is the plug-in's."""
