-- Gives requests only to identity nodes whose whole API works, and that have not begun to stop. HAProxy's checks can
-- tell neither: ZITADEL reports ready before its REST API works, and until it closes its port.
--
-- 1. A node is drained until it has answered on each of its gateways.
-- 2. That proof holds while its connection stays open, so it ends with the node's process.
-- 3. A pod is also drained as soon as Kubernetes reports its deletion, unless it is the last node.
--
-- Environment: IDENTITY_PORT and TRUSTED_CA as in start.sh; IDENTITY_SLICES and IDENTITY_ACCOUNT from start.sh.

-- Each of ZITADEL's REST gateways connects to its own node's gRPC port, and answers 503 until it has succeeded.
local GATEWAYS = {"/healthz", "/admin/v1/healthz", "/auth/v1/healthz", "/management/v1/healthz", "/system/v1/healthz"}
-- Seconds to connect, and after which a proof is renewed at the first gateway: a lost host does not close its connections.
local CONNECT_WITHIN, RENEW_AFTER = 1, 4
local RETRY_MS, UNUSED_MS, LOOK_EVERY_MS = 100, 500, 25
-- The most seconds that requests wait for a node that is starting.
local LONGEST_WAIT = 4
-- Seconds of one watch, which must end before the edge's `timeout server`, and for which a deleted pod is remembered.
local WATCH_FOR, REMEMBER = 25, 60
local PORT = tonumber(os.getenv("IDENTITY_PORT") or "") or 8080

-- By server: the address that has proved itself, and whether it gets requests.
local proven, admitted = {}, {}
-- By address: when its pod began to leave.
local left = {}
local last_start = 0

local function now()
  local time = core.now()
  return time.sec + time.usec / 1e6
end

local function address_of(server) return server:get_addr():match("^%[?(.-)%]?:%d+$") end

-- Drains or admits each proven server. The DNS may have given it another pod's address meanwhile.
local function settle()
  local servers, stays, staying = core.backends.identity.servers, {}, false
  for name, address in pairs(proven) do
    if address ~= address_of(servers[name]) then proven[name] = nil end
    stays[name] = proven[name] and now() > (left[address] or 0) + REMEMBER
    staying = staying or stays[name]
  end
  for name, was in pairs(admitted) do
    local wanted = proven[name] ~= nil and (stays[name] or not staying)
    if wanted and not was then servers[name]:set_ready() elseif was and not wanted then servers[name]:set_drain() end
    admitted[name] = wanted
  end
end

local function ask_gateways(socket, address, paths)
  socket:settimeout(CONNECT_WITHIN)
  assert(socket[(os.getenv("TRUSTED_CA") or "") == "" and "connect" or "connect_ssl"](socket, address, PORT))
  socket:settimeout(RENEW_AFTER)
  local requests = ""
  for _, path in ipairs(paths) do
    requests = requests .. "GET " .. path .. " HTTP/1.1\r\nHost: identity.blinkchamber.test\r\n\r\n"
  end
  assert(socket:send(requests))
  local answers = 0
  while answers < #paths do
    local status = assert(socket:receive("*l")):match("HTTP/1%.%d (%d+)") -- it may follow a body on the same line
    if status == "503" then
      last_start = now()
      error("a gateway is not connected")
    end
    if status then answers = answers + 1 end
  end
end

-- Proves a node, and returns when that connection ends: true if it has timed out, which says nothing about the node.
local function prove(name, address)
  local socket, began = core.tcp(), now()
  pcall(function()
    ask_gateways(socket, address, proven[name] == address and {GATEWAYS[1]} or GATEWAYS)
    proven[name] = address
    settle()
    while socket:receive("*l") do end
  end)
  socket:close()
  return now() - began > RENEW_AFTER - CONNECT_WITHIN
end

local function follow_node(name, server)
  while true do
    local address = address_of(server)
    -- While its checks fail, a node is left alone: with network policies, every new connection costs CPU.
    local answers = address and (proven[name] or not server:get_stats().status:find("^DOWN"))
    if not (answers and prove(name, address)) then
      if proven[name] then
        proven[name], last_start = nil, now() -- it may be back at once
        settle()
      end
      core.msleep(address and RETRY_MS or UNUSED_MS)
    end
  end
end

-- By EndpointSlice: its addresses.
local listed = {}

-- Notes the pods that an event of the watch shows as terminating, or no longer lists.
local function note(event)
  local slice, addresses = assert(event:match('"name":"(.-)"')), {}
  if not event:find('^{"type":"DELETED"') then
    for address, conditions in event:gmatch('"addresses":%["(.-)".-"conditions":(%b{})') do
      addresses[address] = true
      left[address] = conditions:find('"terminating":true') and now() or nil
    end
  end
  for address in pairs(listed[slice] or {}) do
    if not addresses[address] then left[address] = now() end
  end
  listed[slice] = addresses
  for address, since in pairs(left) do
    if now() > since + REMEMBER then left[address] = nil end
  end
  settle()
end

-- With HTTP/1.0 the answer has no chunks, but one event on each line. A new watch begins with the present state.
local function watch(socket)
  local file = assert(io.open(os.getenv("IDENTITY_ACCOUNT") .. "/token"))
  local token = file:read("l")
  file:close()
  socket:settimeout(WATCH_FOR + 2)
  assert(socket:connect("unix@api-kubernetes.sock"))
  assert(socket:send("GET " .. os.getenv("IDENTITY_SLICES") .. "&watch=1&timeoutSeconds=" .. WATCH_FOR
    .. " HTTP/1.0\r\nHost: kubernetes.default.svc\r\nAuthorization: Bearer " .. token .. "\r\n\r\n"))
  local line = assert(socket:receive("*l"))
  assert(line:find(" 200 "), line)
  while line do
    if line:find('^{"type":') then note(line) end
    line = socket:receive("*l")
  end
end

local function follow_pods()
  local said
  while true do
    local socket, began = core.tcp(), now()
    local worked, why = pcall(watch, socket)
    socket:close()
    if not worked and why ~= said then core.Warning("identity's pods cannot be watched: " .. why) end
    said = why
    if now() - began < 1 then core.sleep(1) end
  end
end

core.register_init(function()
  last_start = now()
  for name, server in pairs(core.backends.identity.servers) do
    server:set_drain()
    admitted[name] = false
    core.register_task(function() follow_node(name, server) end)
  end
  if os.getenv("IDENTITY_SLICES") then core.register_task(follow_pods) end
end)

core.register_action("await_node", {"http-req"}, function(txn)
  settle()
  local deadline = now() + LONGEST_WAIT
  while txn.f:nbsrv("identity") == 0 and now() < math.min(deadline, last_start + LONGEST_WAIT) do
    core.msleep(LOOK_EVERY_MS)
  end
end)
