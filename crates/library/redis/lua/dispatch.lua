-- The script by which a voter handles the requests of one process: docs/design/protocol.md, section 3. It runs on every renewal of
-- every election, so each call to Redis that it avoids counts (docs/design/benchmarks.md).
-- `include(name, …)` runs another file with these arguments, and returns what that file returns (redis/scripts.rs).
-- requests.lua describes KEYS and ARGV.
-- Returns a string for one request, an array of strings for several. The fields of a string are separated by tabs.
local voter, refusal = include('prelude')
if not voter then
  return refusal
end
local MEMORY, memory, changed, removed, groups = voter.MEMORY, voter.memory, voter.changed, voter.removed, voter.groups
local pass_request = voter.pass_request

-- Nearly all requests have nothing unusual about the record or the lease key. The fast path answers these as the rules would, in
-- a fraction of the time. It has a file for each kind of request, which returns the handler. In all of them:
--   A handler that returns nil or fails has changed nothing, and the rules answer instead.
--   So `text + 0` may fail. It takes half the time of `tonumber`.
--   The old key is looked for only if the memory has no holder: the two never count at the same time.
--   A handler may keep fields of the memory that no other handler changes. It is made anew after the rules have responded.
local is_ours = not voter.is_lost and memory[':format'] == voter.STORED_FORMAT and memory[':voters'] == voter.OUR_VOTERS
  and memory[':voter'] == voter.OUR_VOTER and (not voter.PRIMARY or memory[':primary'])

local function new_fast_handler(kind)
  return is_ours and kind ~= 'raise' and kind ~= 'reserve' and include('fast_path/' .. kind, voter)
end

-- Handles the requests in order. An error in one request does not stop the others.
local fast_handlers, rule_handlers, new_rule_handler = {}, nil, nil
-- With room for the first.
local answers = {false}
for number = 1, voter.requests do
  local is_answered, response = pcall(pass_request, number, fast_handlers, new_fast_handler)
  if not (is_answered and response) then
    fast_handlers, rule_handlers, new_rule_handler = {}, rule_handlers or {}, new_rule_handler or include('rules', voter)
    is_answered, response = pcall(pass_request, number, rule_handlers, new_rule_handler)
  end
  answers[number] = is_answered and response or 'error\t' .. (type(response) == 'table' and response.err or tostring(response))
end

local fields, count = voter.spare_list, 0
for field, value in pairs(changed) do
  fields[count + 1], fields[count + 2], count = field, value, count + 2
end
if count > 0 then
  redis.call('HSET', MEMORY, unpack(fields, 1, count))
  -- If somebody has given the memory a ttl, the voter would lose its data.
  redis.call('PERSIST', MEMORY)
end
count = 0
for field in pairs(removed) do
  count = count + 1
  fields[count] = field
end
if count > 0 and type(redis.pcall('HDEL', MEMORY, unpack(fields, 1, count))) == 'table' then
  -- The user may lack this optional right: the released record stays.
  for field, text in pairs(removed) do
    if groups[field] then
      -- A later request of this script may have shown the group's version for it, and a lower one would look like a rollback.
      text = string.match(memory[groups[field]], '^%d+') .. ' 1' .. string.match(text, '^%d+ %d(.*)')
    end
    redis.call('HSET', MEMORY, field, text)
  end
end
return #answers == 1 and answers[1] or answers
