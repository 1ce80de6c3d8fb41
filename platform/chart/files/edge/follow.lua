-- Follows the Sentinels and the PgPools over kept connections. HAProxy's own checks open a new connection each time,
-- which costs much more CPU, especially with TLS or network policies. Environment: as start.sh.

local ASK_EVERY_MS, RECONNECT_MS, LOOK_EVERY_MS = 250, 1000, 25
-- Seconds of silence after which a connection is given up. A PgPool sends an empty line every 2 s.
local SENTINEL_TIMEOUT, PGPOOL_TIMEOUT = 2, 5
-- The most seconds that a request is held, and that a PgPool waits for identity's open requests.
local LONGEST_HOLD, LONGEST_DRAIN = 4, 1
-- Seconds that a thread on a busy machine may take to give an admitted request to a node, which only then counts it.
local COUNTED_WITHIN = 0.1
-- A new login queues as if it had come later, so that those which have begun finish in time.
local NEW_LOGIN_LATER_MS = 4000
local VOTES_NEEDED = 2
-- Votes only route new connections. After so many seconds without one, the Sentinels are asked at every third turn.
local CALM_AFTER, CALM_TURNS = 5, 3

-- By Sentinel: the master's address, or false without an answer. An entry is missing until the first attempt has ended.
local votes = {}
-- By PgPool: the time until which requests to identity are held.
local holds = {}
local last_admitted, last_redis_client = 0, 0

local function now()
  local time = core.now()
  return time.sec + time.usec / 1e6
end

local function names_in(variable)
  local names = {}
  for name in os.getenv(variable):gmatch("(%S+)=") do table.insert(names, name) end
  return names
end

-- The command that logs in to a Sentinel; nil if they have no password. It is read now, before HAProxy changes its user.
local sentinel_login
if (os.getenv("SENTINEL_AUTH") or "") ~= "" then
  local file = assert(io.open(os.getenv("SECRETS") .. "/redis-password"))
  sentinel_login = 'AUTH "' .. file:read("*l") .. '"\r\n'
  file:close()
end

-- Calls `talk` with a connection to a socket of start.sh's `kept`, and returns when that connection has failed.
local function connected(name, timeout, talk, login)
  local socket = core.tcp()
  pcall(function()
    socket:settimeout(timeout)
    assert(socket:connect("unix@" .. name .. ".sock"))
    if login then assert(socket:send(login) and socket:receive("*l") == "+OK") end
    while true do talk(socket) end
  end)
  socket:close()
end

local function wait_while(condition, seconds)
  local deadline = now() + seconds
  while condition() and now() < deadline do core.msleep(LOOK_EVERY_MS) end
end

local function named_master(socket)
  assert(socket:send("SENTINEL get-master-addr-by-name set-1\r\n"))
  assert(socket:receive("*l") == "*2")
  local lines = {} -- the address and the port, each after its length
  for number = 1, 4 do lines[number] = assert(socket:receive("*l")) end
  return lines[2]
end

-- All tasks wake at the same moments, which costs less than waking each alone.
local function wait_for_turn()
  for _ = 1, CALM_TURNS do
    core.msleep(ASK_EVERY_MS + 1 - core.now().usec // 1000 % ASK_EVERY_MS)
    if now() < last_redis_client + CALM_AFTER then return end
  end
end

local sentinels = names_in("SENTINELS")
for _, name in ipairs(sentinels) do
  core.register_task(function()
    while true do
      connected("votes-" .. name, SENTINEL_TIMEOUT, function(socket)
        votes[name] = named_master(socket)
        wait_for_turn()
      end, sentinel_login)
      votes[name] = false
      core.msleep(ASK_EVERY_MS)
    end
  end)
end

-- Returns the address with the most votes, if it has enough.
local function redis_master()
  local counts, chosen, most = {}, nil, VOTES_NEEDED - 1
  for _, name in ipairs(sentinels) do
    local address = votes[name]
    if address then
      counts[address] = (counts[address] or 0) + 1
      if counts[address] > most then chosen, most = address, counts[address] end
    end
  end
  return chosen
end

local function awaits_first_votes()
  for _, name in ipairs(sentinels) do
    if votes[name] == nil then return not redis_master() end
  end
  return false
end

core.register_action("find_redis_master", {"tcp-req"}, function(txn)
  last_redis_client = now()
  wait_while(awaits_first_votes, 0.5)
  txn:set_var("txn.redis_master", redis_master() or "")
end)

local function hold_ends()
  local latest = 0
  for _, ends in pairs(holds) do latest = math.max(latest, ends) end
  return latest
end

local function identity_is_busy()
  if now() < last_admitted + COUNTED_WITHIN then return true end
  for _, server in pairs(core.backends.identity.servers) do
    if server:get_stats().scur > 0 then return true end
  end
  return core.backends.identity:get_stats().qcur > 0
end

local function is_up(server) return server:get_stats().status:find("^UP") end

-- Closes all sessions with a PgPool that is frozen or has lost its node, because their clients would wait forever.
-- HAProxy does not do that for the unchecked entry `again`, and in version 3 for neither (start.sh).
local function withdraw(checked, again)
  again:set_drain()
  core.msleep(RECONNECT_MS) -- clients that wait for a retry move to the other PgPool
  if is_up(checked) then return end
  again:shut_sess()
  checked:shut_sess()
end

for _, name in ipairs(names_in("PGPOOL")) do
  core.register_task(function()
    local servers = core.backends.pgpool.servers
    local checked, again = servers[name], servers[name .. "-again"]
    local heard, withdrawn = math.huge, false
    while true do
      connected("holds-" .. name, PGPOOL_TIMEOUT, function(socket)
        local line = assert(socket:receive("*l"))
        if withdrawn then again:set_ready() end
        heard, withdrawn = now(), false
        if tonumber(line) then holds[name] = now() + math.min(tonumber(line), LONGEST_HOLD) end
        if line:find("^drained ") then wait_while(identity_is_busy, LONGEST_DRAIN) end
        -- Every line is answered, because HAProxy 2.6 times out a socket that only receives.
        assert(socket:send(line .. "\n"))
      end)
      core.msleep(RECONNECT_MS)
      if now() < (holds[name] or 0) then -- its end may have been announced meanwhile
        core.Warning("the connection to " .. name .. " was lost, so its hold ends")
        holds[name] = now()
      end
      if again and not withdrawn and now() - heard > PGPOOL_TIMEOUT and not is_up(checked) then
        withdrawn = true
        withdraw(checked, again)
      end
    end
  end)
end

-- Holds a request while a PgPool asks for that (pgpool/announce.pl), and then until an identity node is ready. Its place
-- in the queue counts from its arrival.
core.register_action("hold", {"http-req"}, function(txn)
  local arrived = now()
  wait_while(function()
    return now() < hold_ends() or now() < hold_ends() + LONGEST_HOLD and txn.f:nbsrv("identity") == 0
  end, LONGEST_HOLD)
  last_admitted = now()
  local later = txn.sf:path() == "/oauth/v2/authorize" and NEW_LOGIN_LATER_MS or 0
  txn:set_priority_offset(later - math.floor(1000 * (now() - arrived)))
end)
