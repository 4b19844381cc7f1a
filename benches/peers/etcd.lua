-- The writes of a checkout in one transaction of etcd. A real one would read first, and try again after a conflict.
-- Keys and values are base64, which any eight or twelve letters and digits are.
function init(args) items = tonumber(args[1]); math.randomseed(os.time()) end

local function put(kind, no)
  return string.format('{"requestPut":{"key":"%s%08d","value":"00000000"}}', kind, no)
end

function request()
  local item = math.random(items)
  local puts = { put("paid", math.random(99999999)), put("user", math.random(1000)), put("item", item), put("item", item + 1) }
  return wrk.format("POST", nil, nil, '{"success":[' .. table.concat(puts, ",") .. "]}")
end
