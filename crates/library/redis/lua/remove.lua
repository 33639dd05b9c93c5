-- remove. ARGV[2]: the step. Closing the memory takes it from all candidates at once, however many records it has, and can be
-- undone. To candidates, a closed memory looks like one from before a restart of the server.
local stored, refusal = include('admin')
if not stored then
  return refusal
end

local MEMORY = KEYS[1]
local step, closed = ARGV[2], 'closed ' .. ARGV[3]
if step == 'close' then
  -- ARGV[4]: the stamp of the survey.
  if ARGV[4] ~= stored.stamp then
    return {'changed'}
  end
  if stored.memory_stamp ~= '' then
    redis.call('HSET', MEMORY, ':run', closed)
  end
  return {'closed', stored.memory[9]}
elseif step == 'elections' then
  -- ARGV[4] and on: the stamp of each record in the survey. Another client's lease key stays.
  local answer = 'removed'
  for index = 2, #KEYS, 2 do
    local _, record_stamp, key = stored.election(index)
    if record_stamp ~= ARGV[3 + index / 2] then
      answer = 'changed'
    else
      redis.call('DEL', KEYS[index])
      if key == 'ours' then
        redis.call('DEL', KEYS[index + 1])
      end
    end
  end
  return {answer}
elseif stored.memory[9] ~= closed then
  -- A candidate has begun a new memory; or there was none.
  return {stored.memory_stamp == '' and 'removed' or 'changed'}
elseif step == 'open' then
  redis.call('HSET', MEMORY, ':run', ARGV[4])
  return {'changed'}
end
-- In the background, if the user may.
if type(redis.pcall('UNLINK', MEMORY)) == 'table' then
  redis.call('DEL', MEMORY)
end
return {'removed'}
