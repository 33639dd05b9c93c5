-- Removes the data in steps. Closing the memory takes it from all candidates at once, however many records it has, and can be
-- undone. To candidates, a closed memory looks like one from before a restart of the server.
-- ARGV: the argument of admin.lua, the step, an id of this removal, and the step's own arguments.
local stored, refusal = include('admin')
if not stored then
  return refusal
end

local MEMORY = KEYS[1]
local step, closed = ARGV[2], 'closed ' .. ARGV[3]
local own = {unpack(ARGV, 4)}
if step == 'close' then
  local surveyed_stamp = own[1]
  if surveyed_stamp ~= stored.stamp then
    return {'changed'}
  end
  if stored.memory_stamp ~= '' then
    redis.call('HSET', MEMORY, ':run', closed)
  end
  return {'closed', stored.memory_run}
elseif step == 'elections' then
  -- The arguments are the stamps of the records in the survey. Another client's lease key stays.
  local answer = 'removed'
  for index = 2, #KEYS, 2 do
    local _, record_stamp, key = stored.election(index)
    if record_stamp ~= own[index / 2] then
      answer = 'changed'
    else
      redis.call('DEL', KEYS[index])
      if key == 'ours' then
        redis.call('DEL', KEYS[index + 1])
      end
    end
  end
  return {answer}
elseif stored.memory_run ~= closed then
  -- A candidate has begun a new memory; or there was none.
  return {stored.memory_stamp == '' and 'removed' or 'changed'}
elseif step == 'open' then
  local former_run = own[1]
  redis.call('HSET', MEMORY, ':run', former_run)
  return {'changed'}
end
-- In the background, if the user may.
if type(redis.pcall('UNLINK', MEMORY)) == 'table' then
  redis.call('DEL', MEMORY)
end
return {'removed'}
