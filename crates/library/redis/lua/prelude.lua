-- Checks the server's role, finds the requests among the arguments, and reads the fields of the memory that they need.
-- Returns `voter`, the state that all modules of dispatch.lua share; or nil and the response to all requests.
local MEMORY, OUR_VOTERS, OUR_VOTER, EPOCH, OUR_LISTS = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4]
-- The mode (docs/design/protocol.md, section 10). A client with another one sends the script with its own word in this line.
local TRUST = 'none'
local FORMAT = TRUST == 'none' and '2' or '2-' .. TRUST
-- Whether the caller uses the keys of a sharded server (redis/sharding.rs), which the format then says.
local IS_SHARDED = string.find(KEYS[3], '}:(', 1, true)
local STORED_FORMAT = IS_SHARDED and FORMAT .. '-sharded' or FORMAT
local MAX_TTL = 600000

-- O in ms (docs/design/protocol.md, section 4): for how long others watch a record with this ttl. That is 1 % and 2 ms more.
local function observer_wait(ttl)
  return (ttl * 101 + 200) / 100
end

-- Not a primary: write nothing.
local REPLICATION, HISTORY
if TRUST == 'none' then
  REPLICATION = redis.pcall('INFO', 'replication')
  if type(REPLICATION) == 'table' then
    return nil, {err = 'NOINFO ' .. REPLICATION.err}
  elseif not string.find(REPLICATION, '\nrole:master\r', 1, true) then
    return nil, 'replica'
  end
  -- The replication id changes at every start of a primary and at every promotion, so this one call to INFO is enough.
  local _, before_history = string.find(REPLICATION, '\nmaster_replid:', 1, true)
  HISTORY = string.sub(REPLICATION, before_history + 1, before_history + 40)
else
  -- A write that changes nothing. A replica refuses it.
  local persisted = redis.pcall('PERSIST', MEMORY)
  if type(persisted) == 'table' and string.find(persisted.err, 'READONLY', 1, true) then
    return nil, 'replica'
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
  return nil, {err = 'CROSSSLOT the memory has the keys of a sharded server'}
end
-- Once so much time has been counted, the other fields about the memory's age decide nothing.
local OLD = observer_wait(MAX_TTL)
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

-- The server's time as a text: one instant for the whole script.
local now
local function time_us()
  if not now then
    local time = redis.call('TIME')
    now = time[1] .. string.rep('0', 6 - #time[2]) .. time[2]
  end
  return now
end

-- The memory began so long ago that no leader of an election with this ttl can rely on an earlier one.
local function is_older_than(ttl)
  local age = math.max(memory[':waited'], tonumber(memory[':age']) or 0) + (tonumber(memory[':unused']) or 0)
  return memory[':floor'] and (age >= OLD
    or age >= observer_wait(math.min(math.max(ttl, tonumber(memory[':lost'] or memory[':told']) or 0), 2 * ttl)))
end

-- Whether a request leaves no mark on the memory: it is old, or the caller has not seen it, or its host has one.
local function needs_no_mark(seen_instance, sent)
  return memory[':marks'] == nil or seen_instance ~= memory[':instance'] or sent == ''
    or string.find(memory[':marks'] or '', string.sub(sent, 1, 17), 1, true) or (tonumber(memory[':age']) or 0) >= OLD
end

-- A whole number as a text. Lua would write 1.7e+15. `%d` is faster, but has only 32 bits on some servers.
local function whole(value)
  return string.format(value < 2147483648 and '%d' or '%.0f', value)
end

-- Another voter's name, and when its newest known memory began; or '' (docs/design/protocol.md, section 14). A sighting lasts
-- ten minutes.
local function shown_sighting()
  if not memory[':sighting'] then
    return ''
  end
  local sighting, stored_us = string.match(memory[':sighting'], '^(%S+ %d+) (%d+)$')
  local age_us = sighting and time_us() - stored_us
  return sighting and age_us >= 0 and age_us < 600e6 and sighting or ''
end

-- The first fields of an observation.
local function shown_memory(shown)
  return shown[':instance'] .. (shown[':floor'] and '\t1\t' or '\t0\t') .. (shown[':highest'] or '0') .. '\t'
    .. (shown[':waited'] or '0') .. '\t' .. (shown[':age'] or '0') .. '\t' .. (shown[':unused'] or '0') .. '\t'
    .. (shown[':told'] or '0') .. '\t' .. (shown[':lost'] or shown[':told'] or '0') .. '\t' .. (shown[':removals'] or '0')
    .. '\t' .. shown_sighting() .. '\t' .. time_us() .. '\t' .. shown[':run'] .. '\t' .. (shown[':voters'] or '')
end

-- Publishes a release, and returns the response to it. Without the right to the channel the lease is released all the same,
-- and anybody may be waiting.
local function announce_release(channel, ballot, version)
  return redis.pcall('PUBLISH', channel, ballot .. ' ' .. version) == 0 and 'released' or 'released\theard'
end

return {
  MEMORY = MEMORY, OUR_VOTERS = OUR_VOTERS, OUR_VOTER = OUR_VOTER, OUR_LISTS = OUR_LISTS, EPOCH = EPOCH, PRIMARY = PRIMARY,
  TRUST = TRUST, FORMAT = FORMAT, STORED_FORMAT = STORED_FORMAT, IS_SHARDED = IS_SHARDED,
  REPLICATION = REPLICATION, HISTORY = HISTORY, OLD = OLD, MAX_TTL = MAX_TTL,
  -- Lua's numbers are exact below LIMIT. A suggested term may be MAX_AHEAD ms ahead of the server's clock.
  LIMIT = 2 ^ 53, MAX_AHEAD = 500,
  -- Whether a held record without its lease key is released, which the rules do.
  NEEDS_KEY = TRUST == 'all',
  requests = requests, pass_request = pass_request,
  memory = memory, is_lost = is_lost,
  -- The fields that dispatch.lua writes and deletes at the end. `groups` has the group of each record that is to be removed.
  changed = {}, removed = {}, groups = {},
  -- A list that is no longer needed. Overwriting it is faster than letting a new one grow.
  spare_list = wanted,
  time_us = time_us, is_older_than = is_older_than, needs_no_mark = needs_no_mark, whole = whole, shown_memory = shown_memory,
  shown_sighting = shown_sighting, observer_wait = observer_wait, announce_release = announce_release,
}
