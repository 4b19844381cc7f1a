-- The loads of lookups.py for wrk: `wrk -s lookups.lua URL -- KIND ITEMS`. Prints its figures as one line of JSON.
local kinds, items, prepared, sent, run = {}, 0, {}, 0, nil

local function sku() return "SKU-" .. math.random(0, items - 1) end

local function list(count)
  local ids = {}
  for n = 1, count do ids[n] = "id=" .. sku() end
  return wrk.format("GET", "/v1/items?" .. table.concat(ids, "&"))
end

function kinds.item() return wrk.format("GET", "/v1/items/" .. sku()) end
function kinds.find() return wrk.format("GET", "/stock/find/" .. sku()) end
function kinds.list48() return list(48) end
function kinds.list128() return list(128) end
function kinds.feed() return wrk.format("GET", "/v1/events?from=start&limit=1000") end
-- A linearizable read of the key "item", in base64.
function kinds.etcd() return wrk.format("POST", "/v3/kv/range", nil, '{"key":"aXRlbQ=="}') end

local function purchase()
  local lines = string.format('[{"sku":"%s","quantity":1},{"sku":"%s","quantity":1}]', sku(), sku())
  local path = string.format("/v1/customers/buyer-%d/orders/%s-%d", sent % 1000, run, sent)
  return wrk.format("PUT", path, nil, '{"payment":"external","lines":' .. lines .. "}")
end

function init(args)
  items, run = tonumber(args[2]), args[3]
  if args[1] == "purchase" then return end
  -- Reads are prepared, so that wrk takes little of the processor time.
  for n = 1, 4096 do prepared[n] = kinds[args[1]]() end
end

function request()
  sent = sent + 1
  return prepared[1 + sent % 4096] or purchase()
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.status + errors.connect + errors.read + errors.write + errors.timeout
  io.write(string.format('{"per_second":%f,"failed":%d,"median_ms":%f,"p99_ms":%f,"slowest_ms":%f}\n',
    (summary.requests - errors.status) * 1e6 / summary.duration, failed,
    latency:percentile(50) / 1000, latency:percentile(99) / 1000, latency.max / 1000))
end
