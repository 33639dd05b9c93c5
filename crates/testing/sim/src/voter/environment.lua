-- The globals that Redis gives to scripts. Returns the function that runs a script.
local host = ...

local function call(...)
  local reply = host.pcall(...)
  if type(reply) == 'table' and reply.err then
    error(reply, 0)
  end
  return reply
end

_G.redis = {call = call, pcall = host.pcall, sha1hex = host.sha1hex}
_G.cjson = {decode = host.decode, encode = host.encode, null = host.null}
_G.bit = {bxor = host.bxor, rshift = host.rshift}

-- A number stands for the address of a table, which would differ from run to run.
local usual_tostring, tables = tostring, 0
function _G.tostring(value)
  if type(value) ~= 'table' then
    return usual_tostring(value)
  end
  tables = tables + 1
  return 'table: ' .. tables
end

return function(script, keys, arguments)
  _G.KEYS, _G.ARGV = keys, arguments
  local has_returned, result = pcall(script)
  if has_returned or type(result) == 'table' then
    return result
  end
  -- A script that breaks is a finding.
  error(result, 0)
end
