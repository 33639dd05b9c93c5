-- The script by which a voter handles the requests of one process: docs/design/protocol.md, section 3. It runs on every renewal of
-- every election, so each call to Redis that it avoids counts (docs/design/benchmarks.md).
-- `include(name, …)` runs another file with these arguments, and returns what that file returns (redis/scripts.rs).
-- requests.lua describes KEYS and ARGV.
-- Returns a string for one request, an array of strings for several. The fields of a string are separated by tabs.
local MEMORY, OUR_VOTERS, OUR_VOTER, EPOCH, OUR_LISTS = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4]
-- The mode (docs/design/protocol.md, section 10). A client with another one sends the script with its own word in this line.
local TRUST = 'none'
local FORMAT = TRUST == 'none' and '2' or '2-' .. TRUST
-- Whether the caller uses the keys of a sharded server (redis/sharding.rs), which the format then says.
local IS_SHARDED = string.find(KEYS[3], '}:(', 1, true)
local STORED_FORMAT = IS_SHARDED and FORMAT .. '-sharded' or FORMAT

-- Not a primary: write nothing.
local REPLICATION, HISTORY
if TRUST == 'none' then
  REPLICATION = redis.pcall('INFO', 'replication')
  if type(REPLICATION) == 'table' then
    return {err = 'NOINFO ' .. REPLICATION.err}
  elseif not string.find(REPLICATION, '\nrole:master\r', 1, true) then
    return 'replica'
  end
  -- The replication id changes at every start of a primary and at every promotion, so this one call to INFO is enough.
  local _, before_history = string.find(REPLICATION, '\nmaster_replid:', 1, true)
  HISTORY = string.sub(REPLICATION, before_history + 1, before_history + 40)
else
  -- A write that changes nothing. A replica refuses it.
  local persisted = redis.pcall('PERSIST', MEMORY)
  if type(persisted) == 'table' and string.find(persisted.err, 'READONLY', 1, true) then
    return 'replica'
  end
  -- Each mode has its own, so that it takes a memory that another one has just begun for lost.
  HISTORY = string.rep(string.sub(TRUST, 1, 1), 40)
end

local wanted, requests, only_renews, pass_request = include('requests')

-- The current fields of the memory. A field is false if absent, and nil if not read yet.
local read = redis.call('HMGET', MEMORY, unpack(wanted))
-- With the first record as a ninth field, the table has room for 16 and need not grow for one request.
local memory = {[':format'] = read[1], [':voters'] = read[2], [':voter'] = read[3], [':run'] = read[4],
  [':instance'] = read[5], [':highest'] = read[6], [':waited'] = read[7], [':told'] = read[8], [wanted[9]] = read[9]}
for index = 10, #wanted do
  memory[wanted[index]] = read[index]
end
if memory[':format'] ~= STORED_FORMAT and not IS_SHARDED and string.find(memory[':format'] or '', '%-sharded$') then
  return {err = 'CROSSSLOT the memory has the keys of a sharded server'}
end
local voter, OLD = include('shared', memory, TRUST)
if not only_renews and (tonumber(memory[':waited']) or 0) < OLD then
  memory[':age'], memory[':marks'], memory[':unused'], memory[':lost'] =
    unpack(redis.call('HMGET', MEMORY, ':age', ':marks', ':unused', ':lost'))
end

-- The memory is from before a restart or a promotion of the server, or does not exist.
local is_lost = string.sub(memory[':run'] or '', -40) ~= HISTORY or not memory[':instance'] or not memory[':waited']
-- Or it is from before the witnesses named this server for the last time: meanwhile they may have named another.
-- With `all` a new memory would free every name at once, so the replicated one is safer.
-- With `data` the epoch is followed by the server that they name: its address or node id, and its `run_id` or '-'.
local PRIMARY = TRUST == 'data' and string.match(EPOCH, ' (.*)')
if PRIMARY then
  EPOCH, memory[':primary'] = string.match(EPOCH, '^%d+'), redis.call('HMGET', MEMORY, ':primary')[1]
  -- A failover by hand raises no epoch. One server may have several addresses, and restart with its data.
  local address, run = string.match(memory[':primary'] or PRIMARY, '^(%S*) ?(.*)$')
  local our_address, our_run = string.match(PRIMARY, '^(%S*) (.*)$')
  is_lost = is_lost or address ~= our_address and (run ~= our_run or run == '-')
end
is_lost = is_lost or EPOCH ~= '0' and TRUST ~= 'all'
  and tonumber(EPOCH) > (tonumber(redis.call('HMGET', MEMORY, ':epoch')[1]) or 0)

-- Nearly all requests have nothing unusual about the record or the lease key. The fast path answers these as the rules would, in
-- a fraction of the time. It has a file for each kind of request, which returns the handler. In all of them:
--   A handler that returns nil or fails has changed nothing, and the rules answer instead.
--   So `text + 0` may fail. It takes half the time of `tonumber`.
--   The old key is looked for only if the memory has no holder: the two never count at the same time.
--   A handler may keep fields of the memory that no other handler changes. It is made anew after the rules have responded.
local is_ours = not is_lost and memory[':format'] == STORED_FORMAT and memory[':voters'] == OUR_VOTERS
  and memory[':voter'] == OUR_VOTER and (not PRIMARY or memory[':primary'])

local function new_fast_handler(kind)
  return is_ours and kind ~= 'raise' and kind ~= 'reserve' and include('fast_path/' .. kind, voter)
end

-- Handles the requests in order. An error in one request does not stop the others.
local fast_handlers, rule_handlers, new_rule_handler = {}, nil, nil
-- With room for the first.
local answers = {false}
for number = 1, requests do
  local is_answered, response = pcall(pass_request, number, fast_handlers, new_fast_handler)
  if not (is_answered and response) then
    if not rule_handlers then
      voter.MEMORY, voter.OUR_VOTERS, voter.OUR_VOTER, voter.OUR_LISTS = MEMORY, OUR_VOTERS, OUR_VOTER, OUR_LISTS
      voter.TRUST, voter.FORMAT, voter.STORED_FORMAT, voter.IS_SHARDED = TRUST, FORMAT, STORED_FORMAT, IS_SHARDED
      voter.EPOCH, voter.PRIMARY, voter.REPLICATION, voter.HISTORY = EPOCH, PRIMARY, REPLICATION, HISTORY
      voter.OLD, voter.is_lost = OLD, is_lost
      rule_handlers, new_rule_handler = {}, include('rules', voter)
    end
    fast_handlers = {}
    is_answered, response = pcall(pass_request, number, rule_handlers, new_rule_handler)
  end
  answers[number] = is_answered and response or 'error\t' .. (type(response) == 'table' and response.err or tostring(response))
end

-- Overwriting a list that is no longer needed is faster than letting a new one grow.
local fields, count = wanted, 0
local changed, removed, groups = voter.changed, voter.removed, voter.groups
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
