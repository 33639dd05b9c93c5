-- Returns `voter`, the state and the functions that the fast path and the rules share, and `OLD`.
local memory, TRUST = ...
local MAX_TTL = 600000

-- O in ms (docs/design/protocol.md, section 4): for how long others watch a record with this ttl. That is 1 % and 2 ms more.
local function observer_wait(ttl)
  return (ttl * 101 + 200) / 100
end

-- Once so much time has been counted, the other fields about the memory's age decide nothing.
local OLD = observer_wait(MAX_TTL)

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

-- Every call builds this table, and a 17th field would double its size. dispatch.lua adds what only the rules need.
return {
  -- Lua's numbers are exact below LIMIT. A suggested term may be MAX_AHEAD ms ahead of the server's clock.
  LIMIT = 2 ^ 53, MAX_AHEAD = 500, MAX_TTL = MAX_TTL,
  -- Whether a held record without its lease key is released, which the rules do.
  NEEDS_KEY = TRUST == 'all',
  memory = memory,
  -- The fields that dispatch.lua writes and deletes at the end. `groups` has the group of each record that is to be removed.
  changed = {}, removed = {}, groups = {},
  time_us = time_us, is_older_than = is_older_than, needs_no_mark = needs_no_mark, whole = whole, shown_memory = shown_memory,
  shown_sighting = shown_sighting, observer_wait = observer_wait, announce_release = announce_release,
}, OLD
