-- The script by which a voter handles the requests of one process: docs/protocol.md, section 3. It runs on every renewal of
-- every election, so each call to Redis that it avoids counts (docs/benchmarks.md).
-- `include(name, …)` runs another file with these arguments, and returns what that file returns (redis/scripts.rs).
-- KEYS: the memory; then, for each request, the old key (format_1.lua) and the lease key.
-- ARGV: the value of `:voters`, this voter's name, its epoch, and the caller's lists of voters, as `a,b,c` or `a,b,c>d,e,f`;
-- then, for each request, its kind, the election, the field of its group,
-- instance and version of the high-water mark, the caller's clocks ('' = none), and the kind's own arguments.
-- Returns a string for one request, an array of strings for several. The fields of a string are separated by tabs.
local voter, refusal = include('prelude')
if not voter then
  return refusal
end
local MEMORY, memory, changed, removed, groups = voter.MEMORY, voter.memory, voter.changed, voter.removed, voter.groups
local places = voter.places

-- The fast path needs a memory that is valid, and bound to this caller.
local is_ours = not voter.is_lost and memory[':format'] == voter.STORED_FORMAT and memory[':voters'] == voter.OUR_VOTERS
  and memory[':voter'] == voter.OUR_VOTER and (not voter.PRIMARY or memory[':primary'])
local fast_path = include('fast_path', voter)

-- Handles the requests in order. An error in one request does not stop the others.
local answer
local answers = {}
for number = 1, #places do
  local is_answered, response
  local answer_fast = is_ours and fast_path[ARGV[places[number]]]
  if answer_fast then
    is_answered, response = pcall(answer_fast, number)
  end
  if not (is_answered and response) then
    answer = answer or include('rules', voter)
    is_answered, response = pcall(answer, number)
  end
  answers[number] = is_answered and response or 'error\t' .. (type(response) == 'table' and response.err or tostring(response))
end

local fields = {}
for field, value in pairs(changed) do
  fields[#fields + 1] = field
  fields[#fields + 1] = value
end
if #fields > 0 then
  redis.call('HSET', MEMORY, unpack(fields))
  -- If somebody has given the memory a ttl, the voter would lose its data.
  redis.call('PERSIST', MEMORY)
end
fields = {}
for field in pairs(removed) do
  fields[#fields + 1] = field
end
if #fields > 0 and type(redis.pcall('HDEL', MEMORY, unpack(fields))) == 'table' then
  -- The user may lack this right, which programs of format 1 did not need: the released record stays.
  for field, text in pairs(removed) do
    if groups[field] then
      -- A later request of this script may have shown the group's version for it, and a lower one would look like a rollback.
      text = string.match(memory[groups[field]], '^%d+') .. string.match(text, ' .*')
    end
    redis.call('HSET', MEMORY, field, text)
  end
end
return #answers == 1 and answers[1] or answers
