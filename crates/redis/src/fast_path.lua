-- Nearly all requests have nothing unusual about the record or the lease key. These are answered without the
-- rules, which give the same responses and take twice as long. A function that returns nil has changed nothing.
-- A record of format 1 is looked for only if the memory has no holder: the two never count at the same time.
local voter = ...
local memory, changed, removed, groups, places = voter.memory, voter.changed, voter.removed, voter.groups, voter.places
local time_us, is_older_than, shown_memory, OLD = voter.time_us, voter.is_older_than, voter.shown_memory, voter.OLD
-- Whether a held record without its lease key is released, which the rules do.
local needs_key = voter.TRUST == 'all'

-- Whether the request leaves no mark on the memory: it is old, or the caller has not seen it, or its host has one.
local function needs_no_mark(at)
  return memory[':marks'] == nil or ARGV[at + 3] ~= memory[':instance'] or ARGV[at + 5] == ''
    or string.find(memory[':marks'] or '', string.sub(ARGV[at + 5], 1, 17), 1, true) or (tonumber(memory[':age']) or 0) >= OLD
end

-- A poll of a name that has no record.
local function poll_free_name(number)
  local at = places[number]
  local rest, floor = memory[ARGV[at + 2]], memory[':floor']
  local version, term, ttl, holder = '0', '0', '0', ''
  if rest then
    version, term, ttl, holder = string.match(rest, '^(%d+) 1 (%d+) (%d+) (%S+) $')
  end
  if not version or ARGV[at + 3] == memory[':instance'] and tonumber(version) < tonumber(ARGV[at + 4])
    or redis.call('PTTL', KEYS[2 * number]) ~= -2 or redis.call('GET', KEYS[2 * number + 1]) then
    return
  end
  if floor and tonumber(floor) > tonumber(term) then
    term = floor
  end
  return 'observed\t' .. shown_memory(memory) .. '\tnowhere\t' .. (holder == '-' and '' or holder) .. '\t' .. version .. '\t1\t'
    .. term .. '\t' .. (ttl == '0' and '' or ttl) .. '\tfree\t-2\t\t\t\t\t'
end

local function poll(number)
  local at = places[number]
  local text, lease_key = memory['=' .. ARGV[at + 1]], KEYS[2 * number + 1]
  -- Marks have nothing to prove about a name without a record in an old memory.
  local asks_more = ARGV[at + 7] ~= '' and (ARGV[at + 7] ~= 'm' or text or memory[':marks'] ~= nil)
  if ARGV[at + 6] == '' or asks_more or not needs_no_mark(at) or (memory[':idle'] or '') ~= '' then
    return
  end
  if not text then
    return poll_free_name(number)
  end
  local version, term, ttl, holder, who = string.match(text, '^(%d+) 0 (%d+) (%d+) quorate(:%x+) (.*)$')
  if not version or ARGV[at + 3] == memory[':instance'] and tonumber(version) < tonumber(ARGV[at + 4]) then
    return
  end
  local lease = redis.call('GET', lease_key)
  local left = lease and redis.call('PTTL', lease_key) or -2
  if lease and (lease ~= 'quorate2' .. holder or left < 0 or left > tonumber(ttl)) or needs_key and not lease then
    return
  end
  return 'observed\t' .. shown_memory(memory) .. '\tmemory\tquorate' .. holder .. '\t' .. version .. '\t0\t' .. term .. '\t' .. ttl
    .. (lease and '\tholder\t' or '\tfree\t') .. left .. '\t\t\t\t\t' .. who
end

local function renew(number)
  local at = places[number]
  local field, marks_field, lease_key = '=' .. ARGV[at + 1], '~' .. ARGV[at + 1], KEYS[2 * number + 1]
  local sent, ballot, term, ttl = ARGV[at + 5], ARGV[at + 6], ARGV[at + 7], ARGV[at + 8]
  local text, marks = memory[field] or '', memory[marks_field] or ''
  local _, before = string.find(text, '^%d+ ')
  local record = '0 ' .. term .. ' ' .. ttl .. ' ' .. ballot .. ' '
  if not before or string.sub(text, before + 1, before + #record) ~= record then
    return
  end
  -- The holder's mark is of this version and of the same clocks, and not later than this request.
  local version = string.sub(text, 1, before)
  if sent == '' or string.sub(marks, 1, before + 16) ~= version .. string.sub(sent, 1, 16)
    or string.sub(marks, before + 1, before + #sent) > sent then
    return
  end
  version = tonumber(version)
  local lease_value = 'quorate2' .. string.sub(ballot, 8)
  local lease = redis.call('GET', lease_key)
  if (lease or needs_key) and lease ~= lease_value or ARGV[at + 3] == memory[':instance'] and version < tonumber(ARGV[at + 4])
    or (tonumber(memory[':highest']) or 0) < tonumber(term) or (tonumber(memory[':told']) or 0) < tonumber(ttl) then
    return
  end
  version = string.format('%.0f ', version + 1)
  text, marks = version .. string.sub(text, before + 1), version .. sent .. ',' .. time_us() .. ',0 -'
  redis.call('SET', lease_key, lease_value, 'PX', ttl)
  memory[field], changed[field], memory[marks_field], changed[marks_field] = text, text, marks, marks
  return 'confirmed\t' .. term
end

-- Taking a name that has no record, and releasing it so that it has none again.
local function take_or_release(number)
  local at = places[number]
  local kind, field, marks_field, group = ARGV[at], '=' .. ARGV[at + 1], '~' .. ARGV[at + 1], ARGV[at + 2]
  local sent, ballot, text, rest, lease_key = ARGV[at + 5], ARGV[at + 6], memory[field], memory[group], KEYS[2 * number + 1]
  local rest_version, rest_term, rest_ttl, rest_holder = '0', '0', '0', ''
  if rest then
    rest_version, rest_term, rest_ttl, rest_holder = string.match(rest, '^(%d+) 1 (%d+) (%d+) (%S+) $')
  end
  if not rest_version or not memory[':floor'] then
    return
  end
  local is_seen, seen_version = ARGV[at + 3] == memory[':instance'], tonumber(ARGV[at + 4])
  local lease_value = 'quorate2' .. string.sub(ballot, 8)
  if kind == 'grant' and not text then
    local ttl, reason, term, version = ARGV[at + 7], ARGV[at + 8], ARGV[at + 9], ARGV[at + 11]
    if ARGV[at + 10] ~= memory[':instance'] or rest_holder == ballot or not needs_no_mark(at) or string.find(ballot, '[13579bdf]f$')
      or not string.find(ttl .. ' ' .. term .. ' ' .. version, '^[1-9]%d* [1-9]%d* %d+$')
      or string.find(version, '^0.') then
      return
    end
    local ttl_ms, before, expected, suggested_term = tonumber(ttl), tonumber(rest_version), tonumber(version), tonumber(term)
    -- An adopted voter takes the leader's term as it is.
    local step = reason == 'adopt' and 0 or 1
    local next_term = math.max(suggested_term, tonumber(rest_term) + step, step * (tonumber(memory[':floor']) + 1))
    if ttl_ms < 1000 or ttl_ms > (tonumber(memory[':told']) or 0) or not is_older_than(ttl_ms)
      or expected ~= before and (reason ~= 'free' or expected < before) or is_seen and before < seen_version
      or step == 1 and (suggested_term - 500) * 1000 > tonumber(time_us()) or math.max(next_term, expected) >= 9007199254740992
      or redis.call('PTTL', KEYS[2 * number]) ~= -2 or not redis.call('SET', lease_key, lease_value, 'NX', 'PX', ttl) then
      return
    end
    -- Formatting a number is slower than comparing two.
    term = next_term == suggested_term and term or string.format('%.0f', next_term)
    version = rest and string.format('%.0f', before + 1) or '1'
    text = version .. ' 0 ' .. term .. ' ' .. ttl .. ' ' .. ballot .. ' ' .. ARGV[at + 13]
    memory[field], changed[field], removed[field] = text, text, nil
    if sent ~= '' then
      local marks = version .. ' ' .. sent .. ',' .. time_us() .. ',0 -'
      memory[marks_field], changed[marks_field], removed[marks_field] = marks, marks, nil
    end
    if next_term > (tonumber(memory[':highest']) or 0) then
      memory[':highest'], changed[':highest'] = term, term
    end
    return 'granted\t' .. term .. '\t' .. version
  elseif kind == 'release' and text then
    local version, term, ttl, holder, who = string.match(text, '^(%d+) 0 (%d+) (%d+) (%S+) (.*)$')
    if holder ~= ballot or is_seen and tonumber(version) < seen_version
      or string.find(memory[marks_field] or '', ' pin', 1, true)
      or not is_older_than(tonumber(ttl)) or tonumber(term) > (tonumber(memory[':highest']) or 0) then
      return
    end
    local lease = redis.call('GET', lease_key)
    if (lease or needs_key) and lease ~= lease_value then
      return
    end
    if lease then
      redis.call('DEL', lease_key)
    end
    local removals = string.format('%.0f', math.max(version, tonumber(memory[':removals']) or 0) + 1)
    memory[':removals'], changed[':removals'] = removals, removals
    rest = removals .. ' 1 ' .. (tonumber(rest_term) > tonumber(term) and rest_term or term) .. ' '
      .. (tonumber(rest_ttl) > tonumber(ttl) and rest_ttl or ttl) .. ' ' .. ballot .. ' '
    memory[group], changed[group] = rest, rest
    memory[field], changed[field], groups[field] = false, nil, group
    removed[field] = removals .. ' 1 ' .. term .. ' ' .. ttl .. ' ' .. ballot .. ' ' .. who
    if memory[marks_field] then
      memory[marks_field], changed[marks_field], removed[marks_field] = false, nil, ''
    end
    -- Without the right to the channel the lease is released all the same.
    redis.pcall('PUBLISH', ARGV[at + 7], ballot .. ' ' .. removals)
    return 'released'
  end
end

-- All elections of a process send the same elapsed time, and only the first `join` adds it. This refuses the others.
local function refuse_to_count(number)
  local at, version, holder = places[number]
  if ARGV[at + 6] ~= memory[':instance'] or ARGV[at + 7] ~= '' or ARGV[at + 9] == memory[':waited']
    or not string.find(ARGV[at + 8] .. ' ' .. ARGV[at + 10], '^%d+ [1-9]%d%d%d+$') or tonumber(ARGV[at + 10]) > 600000 then
    return
  end
  local text, lease = memory['=' .. ARGV[at + 1]], redis.call('GET', KEYS[2 * number + 1])
  if text then
    version, holder = string.match(text, '^(%d+) 0 %d+ %d+ quorate(:%x+) ')
  else
    version = string.match(memory[ARGV[at + 2]] or '0 ', '^(%d+) ')
  end
  local is_explained = not lease and not (needs_key and text) or holder and lease == 'quorate2' .. holder
  local is_rolled_back = ARGV[at + 3] == memory[':instance'] and version and tonumber(version) < tonumber(ARGV[at + 4])
  if version and is_explained and not is_rolled_back and redis.call('PTTL', KEYS[2 * number]) == -2 then
    return 'refused\tchanged'
  end
end

return {confirm = renew, observe = poll, grant = take_or_release, release = take_or_release, join = refuse_to_count}
