-- survey. Changes nothing. Answers 11 fields, then 10 for each election.
local stored, refusal = include('admin')
if not stored then
  return refusal
end

local now = redis.call('TIME')
local answer = {'surveyed', stored.stamp, stored.memory_stamp ~= '' and '1' or '0', stored.run,
  string.format('%.0f', tonumber(now[1]) * 1000000 + tonumber(now[2])), unpack(stored.memory, 1, 6)}
for index = 2, #KEYS, 2 do
  local record, record_stamp, key = stored.election(index)
  answer[#answer + 1] = record_stamp
  answer[#answer + 1] = key
  for field = 1, 8 do
    answer[#answer + 1] = record[field]
  end
end
return answer
