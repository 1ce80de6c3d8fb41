"""Writes the platform file for servers that are installed in a cluster, and creates the accounts that it names.

`chaosblink set-up` and `run --chart` use this. It guesses one entry for each product from the pods, as `describe` does,
and lays the user's corrections (the keys of --platform FILE) over the guesses. It then creates a token in Vault and
test users in ZITADEL, unless the user has supplied accounts. `content` is always the file's content so far.

A platform file is the YAML that describes the servers to test. A `kind` is a product's key in it, a `Part` is that
entry once parsed, and `identity` is the entry for ZITADEL.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from pathlib import Path

import httpx
import yaml

from blinkchamber.own_chart import pods, stored_secrets, zitadel
from blinkchamber.own_chart import vault as vault_set_up
from chaosblink import components
from chaosblink.discovery import pods as inventory
from chaosblink.discovery.labels import labels_of
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import path_keys, platform_file
from chaosblink.platforms.file.file_schema import RULES_OFF
from chaosblink.platforms.file.label_selectors import selects
from chaosblink.platforms.file.place_keys import AFTER_START
from chaosblink.platforms.file.platform_file import NON_SERVER_KEYS, Part, Parts
from chaosblink.platforms.kubernetes import file_objects
from chaosblink.platforms.kubernetes.api import CORE, Api, ApiUnavailable, Json
from chaosblink.system import scalars, schemas, yaml_files
from chaosblink.system.text_files import FileError

Progress = Callable[[str], None]
VAULT, IDENTITY, SENTINEL = "vault", "identity", "sentinel"
OPENS_WITHIN_S = 180.0
"""Seconds for Vault to open once the chart is installed."""
_UNSEALED_BY_US = {"vault-auto-unseal": "The seal is Shamir's. Here the suite unseals; in production, someone must"}
"""The rule would pass because of our own `after_start`, which says nothing about the chart."""


def read_corrections(file: Path | None) -> Json:
    """Return the keys of a file that corrects the guesses. Its entries may be incomplete, and `null` removes one."""
    content: object = {}
    if file:
        content = scalars.with_written_text(path_keys.with_json_bodies(yaml_files.read_yaml(file, written=True)))
    known = [*components.platform_file_kinds(), *NON_SERVER_KEYS]
    if not isinstance(content, dict):
        raise FileError(f"{file}: it takes entries of a platform file, as in `redis: {{back_within: 15s}}`")
    for name, entry in content.items():
        if name not in known:
            raise FileError(f"{file}: a platform file has no {name}{schemas.did_you_mean(str(name), known)}")
        if name not in NON_SERVER_KEYS and not isinstance(entry, dict | None):
            raise FileError(f"{file}: {name} takes a mapping, or null to leave it out")
    return content


def as_yaml(content: Json) -> str:
    """Return a platform file as YAML."""
    return yaml.safe_dump(content, sort_keys=False, width=10_000, allow_unicode=True)


class ServerSetUp:
    """The servers of one namespace, and of those that the corrections name.

    Vault is initialised and unsealed only in a cluster that we have created.
    """

    def __init__(self, api: Api, namespace: str, corrections: Json, progress: Progress, *, own_cluster: bool) -> None:
        self._api = api
        self._namespace = namespace
        self._corrections = corrections
        self._progress = progress
        self._own_cluster = own_cluster
        self._vault: vault_set_up.VaultSetUp | None = None
        self._is_zitadel = False  # whether the identity server is ZITADEL, the only one whose users we can create

    def advance(self) -> None:
        """Open Vault as far as its pods allow by now. Call it repeatedly; PlatformError only if waiting cannot help."""
        with suppress(ApiUnavailable):  # the API is unreachable for now
            if vault := self._vault or self._find_vault():
                vault.advance()

    @property
    def vault_is_open(self) -> bool:
        """Whether there is a Vault with a leader, whose running servers are all unsealed."""
        return bool(self._vault and not self._vault.waits_for)

    @property
    def waits_for(self) -> str:
        """Why Vault is not open; empty if it is, or if there is none."""
        return self._vault.waits_for if self._vault else ""

    def vault_variables(self) -> AbstractContextManager[dict[str, str]]:
        """Return a context in which these variables lead Vault's own command to the leader, as its administrator."""
        if not self._vault:
            raise PlatformError(f"no Vault was found in the namespace {self._namespace}")
        return self._vault.variables()

    def changes(self) -> list[str]:
        """Return what `platform` would create, one line each; PlatformError if it cannot. Changes nothing."""
        content = self._entries()
        lines = []
        if self._creates_account(content, VAULT):
            vault = self._use_vault(content)
            vault.administrator()  # raises if there is no administrator's token
            mount = content[VAULT].get("mount", vault_set_up.ENGINE_AND_POLICY_NAME)
            lines.append(
                f"in Vault: the KV engine {mount}, the policy {vault_set_up.ENGINE_AND_POLICY_NAME}, "
                "and a token with that policy"
            )
            lines.append(f"the Secret {vault.part.namespace}/{vault_set_up.ACCOUNT_SECRET}")
        if self._creates_account(content, IDENTITY):
            part = _parse_entry(content, IDENTITY)
            lines.append(
                f"in ZITADEL, as the administrator in {zitadel.find_administrator(self._api, part).source}: "
                f"{zitadel.USER_COUNT} test users, a project with an application, "
                f"and a machine user whose token can log in as anyone, "
                f"until `chaosblink disallow` or for {zitadel.TOKEN_DAYS} days"
            )
            lines.append(f"the Secret {part.namespace}/{zitadel.ACCOUNT_SECRET}")
        return lines

    def platform(self) -> Json:
        """Create the missing accounts, and return the platform file's content with the corrections."""
        try:
            content = self._content_with_accounts()
        except (OSError, httpx.HTTPError) as error:
            raise PlatformError(f"a server did not answer during its set-up ({error}); see its pods' logs") from None
        file_objects.check_objects_exist(self._api, _parse_and_check(content))
        return content

    def _content_with_accounts(self) -> Json:
        if self._own_cluster and (sealed := self._find_vault()):
            sealed.wait_until_open(OPENS_WITHIN_S)  # only then can we guess which Service leads to its leader
        content = self._entries(self._progress)
        if SENTINEL in content and not self._user_has_set(SENTINEL, "master"):
            content[SENTINEL] |= self._sentinel_master(_parse_entry(content, SENTINEL))
        if VAULT in content:
            vault = self._use_vault(content)
            account = vault.account() if self._creates_account(content, VAULT) else {}
            content[VAULT] = _with_corrections(content[VAULT], account)
            if not self._user_has_set(VAULT, AFTER_START) and (unsealing := vault.after_start()):
                content[VAULT] = _with_corrections(content[VAULT], unsealing)
                content[RULES_OFF] = _UNSEALED_BY_US | content.get(RULES_OFF, {})
        if self._creates_account(content, IDENTITY):
            part = _parse_entry(content, IDENTITY)
            administrator = zitadel.find_administrator(self._api, part)
            knows_issuer = self._user_has_set(IDENTITY, "issuer")
            content[IDENTITY] |= zitadel.set_up(self._api, part, administrator, knows_issuer)
            self._progress(f"ZITADEL has {zitadel.USER_COUNT} test users, and one has logged in")
        return content

    def _user_has_set(self, kind: str, key: str) -> bool:
        return key in (self._corrections.get(kind) or {})

    def _creates_account(self, content: Json, product: str) -> bool:
        """Return whether we create a product's account: its entry names our Secret, which the user has not made."""
        entry = content.get(product, {})
        secret = f"chaosblink-{product}"
        if entry.get("secret") != secret or (product == IDENTITY and not self._is_zitadel):
            return False
        return not stored_secrets.belongs_to_user(self._api, entry["namespace"], secret)

    def _sentinel_master(self, sentinels: Part) -> Json:
        """Return the master's name, if the Sentinels' mounted configuration has exactly one."""
        texts = [
            text
            for each in file_objects.selected_members(self._api, sentinels)[:1]
            for text in pods.mounted_texts(self._api, each)
        ]
        names = {name for text in texts for name in re.findall(r"(?m)^\s*sentinel monitor ([\w.-]+) ", text)}
        return {"master": names.pop()} if len(names) == 1 else {}

    def _find_vault(self) -> vault_set_up.VaultSetUp | None:
        """Return the Vault, even if the corrections leave it out of the test: other servers may need it."""
        corrections = {VAULT: self._corrections[VAULT]} if self._corrections.get(VAULT) else {}
        content, _ = self._guessed(corrections)
        return self._use_vault(content) if content.get(VAULT, {}).get("selector") else None

    def _use_vault(self, content: Json) -> vault_set_up.VaultSetUp:
        """Return the one set-up of Vault, which keeps its progress, with the entry as it is now."""
        part = _parse_entry(content, VAULT)
        self._vault = self._vault or vault_set_up.VaultSetUp(self._api, part, self._progress, self._own_cluster)
        self._vault.part = part
        return self._vault

    def _entries(self, progress: Progress = lambda _: None) -> Json:
        """Return the corrected entries that are complete; PlatformError if there are none."""
        content, left_out = self._guessed(self._corrections)
        for kind, why in left_out.items():
            del content[kind]
            progress(f"warning: {kind} is not tested, because {why}; correct that in a file for --platform")
        if not (kinds := [kind for kind in content if kind not in NON_SERVER_KEYS]):
            why = "".join(f"{kind} is left out, because {why}; " for kind, why in left_out.items())
            raise PlatformError(
                f"no servers to test were found in the namespace {self._namespace}; {why}name them with --platform FILE"
            )
        _parse_and_check(content)
        progress(f"found {', '.join(kinds)}")
        return content

    def _guessed(self, corrections: Json) -> tuple[Json, dict[str, str]]:
        """Return the guessed entries with the corrections, and the reason for each one that cannot be tested."""
        corrected = {kind: entry or {} for kind, entry in corrections.items() if kind not in NON_SERVER_KEYS}
        guesses, left_out = self._guess_entries(corrected)
        for kind, guess in guesses.items():
            if "secret" in corrected.get(kind, {}):
                guess.pop("keys", None)  # they are those of the Secret that we had guessed
        content = _with_corrections(guesses, corrections)
        for kind in corrected:
            if kind in content:  # the user may have written an entry for which we had no guess
                defaults = {"namespace": self._namespace} | (
                    {"secret": vault_set_up.ACCOUNT_SECRET} if kind == VAULT else {}
                )
                content[kind] = defaults | content[kind]
        return content, left_out

    def _guess_entries(self, corrected: Json) -> tuple[Json, dict[str, str]]:
        """Return an entry for each product that was found, and the reason for each one that cannot be tested."""
        discovered = self._discover(corrected)
        guesses: Json = {}
        left_out: dict[str, str] = {}
        # If a product has several groups of pods, prefer one without a reason to omit it.
        candidates = sorted(inventory.with_reasons_to_omit(discovered), key=lambda candidate: bool(candidate[1]))
        for group, why_omitted in candidates:
            if group.kind in guesses:
                continue
            is_pooler = group not in discovered  # `with_reasons_to_omit` adds the groups' connection poolers
            if why_omitted and is_pooler and not corrected.get(group.kind):
                continue
            guesses[group.kind] = _proposed_entry(group)
            if why_omitted and group.kind not in corrected:
                left_out[group.kind] = why_omitted
            if group.kind == IDENTITY:
                self._is_zitadel = bool(group.installer.extra_account_keys)  # only ZITADEL has such keys
        return guesses, left_out

    def _discover(self, corrected: Json) -> list[PodGroup]:
        """Return the groups of known servers in the namespaces in question, as far as they fit the corrections."""
        namespaces = {self._namespace, *(entry["namespace"] for entry in corrected.values() if entry.get("namespace"))}
        groups = [
            group
            for namespace in sorted(namespaces)
            for group in inventory.server_groups_below(self._api, f"{CORE}/namespaces/{namespace}")
        ]
        return [group for group in groups if self._fits(group, corrected.get(group.kind, {}))]

    def _fits(self, group: PodGroup, corrected: Json) -> bool:
        """Return whether these servers may be the ones that a correction means."""
        in_namespace = group.namespace == (corrected.get("namespace") or self._namespace)
        selector = str(corrected.get("selector") or "")
        return in_namespace and (not selector or selects(selector, labels_of(group.pods[0])))


def _proposed_entry(group: PodGroup) -> Json:
    """Return what `describe` proposes, without a missing Secret for servers that may need no account."""
    entry = inventory.proposed_entry(group)
    secret = f"chaosblink-{group.kind}"
    is_needless = not components.entry_class(group.kind).needs_account and secret not in (group.around.secrets or ())
    return {key: value for key, value in entry.items() if not (is_needless and (key, value) == ("secret", secret))}


def _parse_and_check(content: Json) -> Parts:
    """Return the parsed platform file; raise an error if it is invalid."""
    return platform_file.check_content(content, {}, "the guesses with the corrections of --platform", only_read=False)


def _parse_entry(content: Json, kind: str) -> Part:
    return Parts({kind: platform_file.normalise_entry(content[kind])})[kind]


def _with_corrections(guess: Json, correction: Json) -> Json:
    """Return a mapping with the keys of a correction, at any depth; None removes a key."""
    merged = dict(guess)
    for key, value in correction.items():
        if value is None:
            merged.pop(key, None)
        else:
            are_mappings = isinstance(guess.get(key), dict) and isinstance(value, dict)
            merged[key] = _with_corrections(guess[key], value) if are_mappings else value
    return merged
