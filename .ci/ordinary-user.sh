#!/usr/bin/env bash
# The main job as most people run it: a user with sudo, in a checkout of their own below a home that is closed to others.
# With every part deployed, no mail and no film may be lost, and all that is left in the checkout must belong to the user.
#
#   ordinary-user.sh [OPTION...]    options of `chaosblink run`, say --experiment vault-leader-kill instead
#
# Needs root on Debian. The user, the checkout and the right to sudo are gone at the end; the package sudo stays.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

person=blinkchaos-user
home=/home/$person
checkout=$home/blinkchaos
right=/etc/sudoers.d/$person

remove() {
  rm -f "$right"
  ! id "$person" >/dev/null 2>&1 || userdel --remove "$person" 2>/dev/null
}

fail() {
  echo "ordinary-user.sh: $*" >&2
  exit 1
}

if ! command -v sudo >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends sudo >/dev/null
fi
if id "$person" >/dev/null 2>&1 && [[ ! -e $right ]]; then
  echo "ordinary-user.sh: the user $person exists, and this script did not create it: rename that user" >&2 && exit 2
fi
remove # leftovers of a killed run
trap remove EXIT
useradd --create-home --shell /bin/bash "$person"
chmod 700 "$home"
echo "$person ALL=(ALL) NOPASSWD: ALL" >"$right"
chmod 440 "$right"
# Clone as root: the user may not be allowed to read this checkout.
git clone --quiet . "$checkout"
chown -R "$person:" "$checkout"

(($#)) || set -- --experiment dovecot-kill --experiment videoapp-kill
runuser --login "$person" --command "cd '$checkout' && sudo make chaos ROUNDS=1 OPTIONS='--confirm --set vault.product=vault $*'"

foreign=$(find "$checkout" ! -user "$person" -print)
[[ -z $foreign ]] || fail "not the user's, $(wc -l <<<"$foreign") files: $(head -n 3 <<<"$foreign" | tr '\n' ' ')"
commit=$(git rev-parse --short HEAD)
grep --quiet "\"commit\": \"$commit" "$checkout"/reports/runs/*/run.json || fail "the report does not name commit $commit"
echo "ordinary-user.sh: every promise was kept, and every file in the checkout is the user's"
