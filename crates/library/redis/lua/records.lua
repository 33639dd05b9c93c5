-- Reads and writes the records of elections, the summaries of their groups, and lease keys.
local voter, fields = ...
local memory = voter.memory
local records = {}

-- The election's record and true; or the summary of its group's removed records and false.
function records.stored(request)
  local text = memory['=' .. request.election]
  local is_kept = text and true or false
  text = text or memory[request.group]
  if not text then
    return {version = 0, released = true, term = 0, ttl = 0, holder = '', who = ''}, false
  end
  local version, released, term, ttl, holder, who = string.match(text, '^(%d+) ([01]) (%d+) (%d+) (%S+) ?(.*)$')
  if not version then
    error('DAMAGED quorate: the field of this election in ' .. voter.MEMORY .. ' is damaged', 0)
  end
  return {version = tonumber(version), released = released == '1', term = tonumber(term), ttl = tonumber(ttl),
    holder = holder == '-' and '' or holder, who = who}, is_kept
end

function records.text_of(record)
  return string.format('%.0f %s %.0f %.0f %s %s', record.version, record.released and '1' or '0', record.term, record.ttl,
    record.holder == '' and '-' or record.holder, record.who)
end

function records.store(request, record)
  fields.put('=' .. request.election, records.text_of(record))
  if record.released and memory['~' .. request.election] then
    fields.remove('~' .. request.election, '')
  end
end

-- Releases a record without its ballot: the holder may still lead at other voters, and must be able to adopt this one again.
function records.take_from_holder(request, record)
  record.released, record.version, record.holder = true, record.version + 1, ''
  records.store(request, record)
end

-- The election's record; without one, the summary of its group with at least the floor as its term.
function records.effective_record(request)
  local record, is_kept = records.stored(request)
  record.is_kept = is_kept
  if not is_kept then
    record.term = math.max(record.term, tonumber(memory[':floor']) or 0)
  end
  return record
end

-- The summary of the removed records of the election's group: their highest version, term and ttl.
function records.rest_of(request)
  return (records.stored({election = '', group = request.group}))
end

-- Removes a released record as soon as the name counts as free without it. Its version, term and ttl go into the summary of
-- its group. If the Redis user lacks the right to HDEL, the record stays, with the summary's new version.
function records.remove_released(request)
  local record, is_kept = records.stored(request)
  if not is_kept or not record.released or not voter.is_older_than(record.ttl) then
    return
  end
  local rest = records.rest_of(request)
  local removals = math.max(record.version, (tonumber(memory[':removals']) or 0) + 1)
  fields.put(':removals', voter.whole(removals))
  fields.put(request.group, records.text_of({version = removals, released = true,
    term = math.max(rest.term, record.term), ttl = math.max(rest.ttl, record.ttl), holder = record.holder, who = ''}))
  record.version = removals
  records.store(request, record)
  fields.remove('=' .. request.election, records.text_of(record))
  voter.groups['=' .. request.election] = request.group
end

-- Classic Redlock clients see the lease key. A record from format_1.lua brings its own value.
function records.lease_value(record)
  return record.lease_value or 'quorate2' .. string.sub(record.holder, 8)
end

-- The lease key: 'free', 'holder' or 'foreign'. A key of Quorate that does not match the record is stale, and counts as free.
-- It is left to expire: its holder may still work, as after a backup, and the key keeps Redlock clients out.
-- `request.has_stale_key` then says so.
function records.classify_lease_key(request, record)
  local value = redis.pcall('GET', request.lease_key)
  if not value then
    return 'free'
  end
  if type(value) == 'table' then
    if not string.find(value.err, 'WRONGTYPE', 1, true) then
      error(value.err, 0)
    end
    return 'foreign'
  end
  if record.holder ~= '' and value == records.lease_value(record) then
    return 'holder'
  end
  if string.find(value, '^quorate2?:') then
    local left = redis.call('PTTL', request.lease_key)
    if left < 0 or left > voter.MAX_TTL then
      -- No lease lasts that long.
      redis.call('DEL', request.lease_key)
    else
      request.has_stale_key = true
    end
    return 'free'
  end
  return 'foreign'
end

return records
