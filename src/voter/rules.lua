-- The rules, for whatever quick.lua does not answer by itself: made only then, because making them takes longer than most
-- requests do. Answers with the function that answers a request by its number.
local function rules()

local FORMAT_1 = '1'
local SHORTEST_TTL, LONGEST_TTL = 1000, 600000
local NUMBER_LIMIT = 9007199254740992
-- How many records are cleared up at a time, about.
local MOST_NOTED = 100

-- Lua would write 1.7e+15.
local function whole(number)
  return string.format('%.0f', number)
end

-- A number from the caller: a whole one below 2^53, as we write it, or an error that changes nothing.
local function number_of(text, what)
  local number = (text == '0' or string.find(text, '^[1-9]%d*$')) and tonumber(text)
  if not number or number >= NUMBER_LIMIT then
    error('quorate: ' .. what .. ' is no whole number below 2^53', 0)
  end
  return number
end

local function checked_ttl(text)
  local ttl = number_of(text, 'the ttl')
  if ttl < SHORTEST_TTL or ttl > LONGEST_TTL then
    error('quorate: the ttl is not between 1 s and 10 min', 0)
  end
  return ttl
end

-- An identity of 40 digits on a page of `INFO`.
local function identity(page, name)
  local _, before = string.find(page, '\n' .. name .. ':', 1, true)
  if not before then
    error('quorate: INFO shows no ' .. name, 0)
  end
  return string.sub(page, before + 1, before + 40)
end

local function put(field, value)
  memory[field], changed[field], removed[field] = value, value, nil
end

local function mismatch(format, ours, voters, voter)
  if (format and format ~= ours) or (voters and voters ~= OUR_VOTERS) or (voter and voter ~= OUR_VOTER) then
    return 'mismatch\t' .. ours .. '\t' .. (format or '') .. '\t' .. (voters or '') .. '\t' .. (voter or '')
  end
end

-- One instant for the whole script.
local now
local function time_us()
  if not now then
    local time = redis.call('TIME')
    now = whole(tonumber(time[1]) * 1000000 + tonumber(time[2]))
  end
  return now
end

-- Begins a new life of the memory. What it binds stays, and hints stay.
local function begin_memory(proposal)
  local run = identity(redis.call('INFO', 'server'), 'run_id') .. ' ' .. HISTORY
  local before = memory
  redis.call('DEL', MEMORY)
  memory, changed, removed, is_lost = {}, {}, {}, false
  for _, field in ipairs({':format', ':voters', ':voter', ':highest', ':told'}) do
    if before[field] then
      put(field, before[field])
    end
  end
  put(':run', run)
  -- The time keeps a late duplicate of an old proposal from bringing an old instance back.
  put(':instance', proposal .. ' ' .. time_us() .. ' ' .. run)
  put(':waited', '0')
end

-- The memory began so long ago that no leader with this ttl can rely on an earlier one.
local function is_older_than(ttl)
  return memory[':floor'] and tonumber(memory[':waited']) * 100 >= ttl * 101 + 200
end

-- What the memory says of an election, or else of the removed records of its group.
local function stored(request)
  local text = memory['=' .. request.election]
  local is_kept = text and true or false
  text = text or memory[request.group]
  if not text then
    return {version = 0, released = true, term = 0, ttl = 0, holder = '', who = ''}, false
  end
  local version, released, term, ttl, holder, who = string.match(text, '^(%d+) ([01]) (%d+) (%d+) (%S+) ?(.*)$')
  if not version then
    error('quorate: the field of this election in ' .. MEMORY .. ' is damaged', 0)
  end
  return {version = tonumber(version), released = released == '1', term = tonumber(term), ttl = tonumber(ttl),
    holder = holder == '-' and '' or holder, who = who}, is_kept
end

local function text_of(record)
  return string.format('%.0f %s %.0f %.0f %s %s', record.version, record.released and '1' or '0', record.term, record.ttl,
    record.holder == '' and '-' or record.holder, record.who)
end

local function raise(field, number)
  if number > (tonumber(memory[field]) or 0) then
    put(field, whole(number))
  end
end

-- The memory is ours from now on.
local function belong()
  if not memory[':format'] then
    put(':format', FORMAT)
    put(':voters', OUR_VOTERS)
    put(':voter', OUR_VOTER)
  end
end

-- A released record is removed as soon as the name is free without it. What later candidates must know of it stays with the
-- others of its group. Where the user may not remove it, it stays with the version that is told from here on.
local function remove_released(request)
  local record, is_kept = stored(request)
  if not is_kept or not record.released or not is_older_than(record.ttl) then
    return
  end
  local field = '=' .. request.election
  memory[field] = false
  local rest = stored(request)
  local removals = math.max(record.version, (tonumber(memory[':removals']) or 0) + 1)
  put(':removals', whole(removals))
  put(request.group, text_of({version = removals, released = true,
    term = math.max(rest.term, record.term), ttl = math.max(rest.ttl, record.ttl), holder = record.holder, who = ''}))
  record.version = removals
  changed[field], removed[field] = nil, text_of(record)
end

-- As the callers reckon it: FNV-1a, folded.
local function group_of(election)
  local hash = 2166136261
  for index = 1, #election do
    hash = bit.bxor(hash, string.byte(election, index)) % 4294967296
    hash = (hash * 403 + hash % 256 * 16777216) % 4294967296
  end
  return string.format(':rest:%03x', bit.bxor(hash, bit.rshift(hash, 12), bit.rshift(hash, 24)) % 4096)
end

-- Some records are left behind: of holders that crashed, and of names that were released when the memory was too young to
-- remove them. Each count of the time notes some records with their versions and the time so far. What is counted from then on
-- lies after that, no matter which candidate counts it. So a holder that has not renewed is over, as if one candidate had watched
-- it.
local function clear_up()
  local waited = tonumber(memory[':waited'])
  local before = redis.call('HMGET', MEMORY, ':noted', ':cursor')
  put(':noted', '')
  local since, renewed, watched = {}, {}, 0
  for election, version, noted_at in string.gmatch(before[1] or '', '([^\n]+) (%d+) (%d+)') do
    local other = {election = election, group = group_of(election)}
    for _, field in ipairs({'=' .. election, other.group}) do
      if memory[field] == nil then
        memory[field] = redis.call('HMGET', MEMORY, field)[1]
      end
    end
    local record, is_kept = stored(other)
    renewed['=' .. election] = true
    if is_kept and whole(record.version) == version then
      since[election .. ' ' .. version], renewed['=' .. election], watched = noted_at, nil, watched + 1
      -- Twice as long as a candidate watches it, who would rather take it as it is.
      if not record.released and (waited - noted_at) * 100 >= 2 * (record.ttl * 101 + 200) then
        -- Not by its holder, who may still lead elsewhere and take this voter back.
        record.released, record.version, record.holder = true, record.version + 1, ''
        put('=' .. election, text_of(record))
      end
      remove_released(other)
    end
  end

  -- The user may lack this right: then nothing is cleared up.
  local page = watched < MOST_NOTED and redis.pcall('HSCAN', MEMORY, before[2] or '0', 'COUNT', MOST_NOTED)
    or {before[2], {}}
  local texts, noted = {}, {}
  for index = 1, #(page[2] or {}), 2 do
    texts[page[2][index]] = page[2][index + 1]
  end
  for field, text in pairs(page[2] and memory or {}) do
    -- One that its holder renews comes up again with its page.
    if texts[field] or not renewed[field] then
      texts[field] = text
    end
  end
  for field, text in pairs(texts) do
    local version, released, holder = string.match(text or '', '^(%d+) ([01]) %d+ %d+ (%S+)')
    -- One that stands for a record of format 1 is not renewed with it.
    if version and string.sub(field, 1, 1) == '=' and (released == '1' or holder ~= '-') then
      local name = string.sub(field, 2) .. ' ' .. version
      noted[#noted + 1] = name .. ' ' .. (since[name] or memory[':waited'])
    end
  end
  table.sort(noted)
  put(':noted', table.concat(noted, '\n'))
  put(':cursor', page[1] or '0')
end

-- The record of format 1, if there is one, and whether it counts.
local function read_old_record(request)
  local fields = redis.call('HMGET', request.old_key, 'format', 'electorate', 'voter', 'run', 'standing', 'instance', 'holder',
    'version', 'released', 'term', 'ttl', 'who')
  local differs = mismatch(fields[1], FORMAT_1, fields[2], fields[3])
  if differs then
    return differs
  end
  local version, instance = tonumber(fields[8]), fields[6]
  request.has_old = true
  request.is_old_current = string.sub(fields[4] or '', -40) == HISTORY
  request.old_ttl = tonumber(fields[11]) or 0
  local is_whole = instance and fields[7] and version and fields[9]
  if request.is_old_current and fields[5] == 'member' and is_whole
    and not (request.seen_instance == instance and version < request.seen_version) then
    request.old = {version = version, released = fields[9] == '1', term = tonumber(fields[10]) or 0, ttl = request.old_ttl,
      holder = fields[7], who = fields[12] or '', instance = instance, place = 'format1', run = fields[4], voters = fields[2]}
  end
end

-- The record that counts.
local function recall(request)
  if request.old then
    return request.old
  end
  local record, is_kept = stored(request)
  record.instance, record.place = memory[':instance'], is_kept and 'memory' or 'nowhere'
  if not is_kept then
    record.term = math.max(record.term, tonumber(memory[':floor']) or 0)
    -- A hint.
    record.ttl = math.max(record.ttl, request.old_ttl or 0)
  end
  return record
end

-- As long as a record of format 1 counts, the memory says that somebody unknown holds the election: so the name is not free
-- if that record alone is lost. Its next holder may have twice the ttl. The version grows each time: a candidate may have watched
-- the note after an earlier loss.
local function note_old_record(request, record)
  if request.is_lost then
    return
  end
  local before, is_kept = stored(request)
  local ttl = math.min(2 * (record.ttl > 0 and record.ttl or LONGEST_TTL), LONGEST_TTL)
  if is_kept and before.holder == '' and not before.released then
    ttl = math.max(ttl, before.ttl)
  end
  put('=' .. request.election, text_of({version = before.version + 1, released = false,
    term = math.max(before.term, record.term), ttl = ttl, holder = '', who = ''}))
  -- Without a floor it would look as if an epoch of this memory had been lost.
  if memory[':floor'] then
    raise(':highest', record.term)
  end
end

-- Where a released program keeps a record, it is kept in its format, so that both read the same. One from an earlier life of
-- the server is of no use to anybody. The instance of a converted one is new: no ballot has a version twice.
local function store(request, record, ballot)
  if record.place == 'format1' then
    redis.call('HSET', request.old_key, 'holder', record.holder, 'version', whole(record.version), 'released',
      record.released and '1' or '0', 'term', whole(record.term), 'ttl', whole(record.ttl), 'who', record.who)
  elseif request.is_old_current then
    record.place, record.instance = 'format1', string.sub(ballot, 9) .. ' ' .. whole(record.version) .. ' ' .. memory[':run']
    redis.call('HSET', request.old_key, 'format', FORMAT_1, 'electorate', OUR_VOTERS, 'voter', OUR_VOTER, 'run',
      memory[':run'], 'standing', 'member', 'instance', record.instance, 'holder', record.holder, 'version',
      whole(record.version), 'released', record.released and '1' or '0', 'term', whole(record.term), 'ttl', whole(record.ttl),
      'who', record.who)
    redis.call('PERSIST', request.old_key)
    request.old = record
  else
    if request.has_old then
      redis.call('DEL', request.old_key)
    end
    record.place = 'memory'
    put('=' .. request.election, text_of(record))
    raise(':highest', record.term)
    return
  end
  note_old_record(request, record)
end

-- Classic Redlock clients see the lease key. To programs of format 1 that of a record in the memory is a foreign one.
local function lease_value(record)
  return record.place == 'format1' and record.holder or 'quorate2' .. string.sub(record.holder, 8)
end

-- The lease key: 'free', 'holder' or 'foreign'. One of ours that the record does not explain is stale.
local function look_at_lease(request, record)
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
  if record.holder ~= '' and value == lease_value(record) then
    return 'holder'
  end
  if string.find(value, '^quorate2?:') then
    redis.call('DEL', request.lease_key)
    return 'free'
  end
  return 'foreign'
end

-- The one way in which a holder's time is set anew; a foreign key is left alone.
local function renew(request, record, key, ballot, ttl)
  record.version, record.ttl = record.version + 1, ttl
  if not request.is_lost then
    -- A hint, in case that the server is started again on its data.
    raise(':told', ttl)
  end
  store(request, record, ballot)
  if key ~= 'foreign' then
    redis.call('SET', request.lease_key, lease_value(record), 'PX', whole(ttl))
  end
end

local operations = {}

function operations.observe(request, record, key, proposal)
  -- What is left of the key's ttl in ms (-1: it has none). The holder's may have more than its ttl if the clock stepped back.
  local left = key == 'free' and -2 or redis.call('PTTL', request.lease_key)
  local limit = record.ttl > 0 and record.ttl or LONGEST_TTL
  if key == 'holder' and (left < 0 or left > limit) then
    redis.call('PEXPIRE', request.lease_key, whole(limit))
    left = limit
  end
  -- For people, and dear: only for those that merely look.
  local eviction_policy = proposal == '' and string.match(redis.call('INFO', 'memory'), '\nmaxmemory_policy:([^\r]*)') or ''
  local shown = request.is_lost and {} or memory
  return table.concat({'observed', record.place, shown[':instance'] or record.instance, shown[':floor'] and '1' or '0',
    shown[':highest'] or '0', shown[':waited'] or '0', shown[':told'] or '0', shown[':removals'] or '0',
    record.place == 'format1' and record.instance or '', record.holder, whole(record.version), record.released and '1' or '0',
    whole(record.term), (record.ttl > 0 or record.place == 'memory') and whole(record.ttl) or '', key, whole(left), time_us(),
    shown[':run'] or record.run, shown[':voters'] or record.voters or '', eviction_policy, record.who}, '\t')
end

function operations.grant(request, record, key, ballot, ttl, mode, term, instance, version, stood_still, who)
  ttl, term, version = checked_ttl(ttl), number_of(term, 'the term'), number_of(version, 'the version')
  local is_adopt = mode == 'adopt'
  if record.place == 'nowhere' and not is_older_than(ttl) and not (is_adopt and instance == record.instance) then
    return 'refused\tjoining'
  end
  if record.holder == ballot then
    if record.released then
      return 'refused\treleased'
    end
    if is_adopt then
      record.term = math.max(record.term, term)
    end
  else
    -- Who has not looked at this election gives what `:removals` was: none may have been removed since.
    local is_version_seen = version == record.version
    if mode == 'free' then
      is_version_seen = record.place == 'nowhere' and version >= record.version
    elseif mode == 'released' then
      -- A release notification may name the version of a record that is still held.
      is_version_seen = is_version_seen and record.released
    end
    if instance ~= record.instance or not is_version_seen then
      return 'refused\tchanged'
    end
    if key == 'foreign' then
      return 'refused\tforeign'
    end
    if key == 'holder' and stood_still ~= '1' then
      return 'refused\theld'
    end
    term = math.max(term, is_adopt and record.term or record.term + 1)
    if term >= NUMBER_LIMIT then
      error('quorate: the next term is no whole number below 2^53', 0)
    end
    record.term, record.holder, record.released = term, ballot, false
    if not request.is_lost then
      belong()
    end
  end
  record.who = who
  renew(request, record, key, ballot, ttl)
  return 'granted\t' .. whole(record.term) .. '\t' .. whole(record.version)
end

-- Raises, verifies and renews in one; an acknowledgement always renewed.
function operations.confirm(request, record, key, ballot, term, ttl)
  term, ttl = number_of(term, 'the term'), checked_ttl(ttl)
  if record.place == 'nowhere' or record.holder ~= ballot or record.released then
    return 'lost'
  end
  record.term = math.max(record.term, term)
  renew(request, record, key, ballot, ttl)
  return 'confirmed\t' .. whole(record.term)
end

function operations.release(request, record, key, ballot, channel)
  local is_held = record.place ~= 'nowhere' and record.holder == ballot and not record.released
  if key == 'holder' and record.holder == ballot then
    redis.call('DEL', request.lease_key)
  end
  if is_held then
    record.released, record.version = true, record.version + 1
    store(request, record, ballot)
  end
  if not request.is_lost then
    remove_released(request)
  end
  if is_held then
    -- Without the right to the channel the lease is released all the same.
    redis.pcall('PUBLISH', channel, ballot .. ' ' .. whole(recall(request).version))
  end
  return 'released'
end

function operations.join(request, _, _, instance, floor, add, waited, ttl)
  floor, add = floor ~= '' and number_of(floor, 'the floor'), number_of(add, 'the time')
  ttl = checked_ttl(ttl)
  if instance ~= memory[':instance'] then
    return 'refused\tchanged'
  end
  local is_done = false
  if floor and not memory[':floor'] then
    put(':floor', whole(floor))
    raise(':highest', floor)
    is_done = true
  end
  if add > 0 and waited == memory[':waited'] then
    put(':waited', whole(tonumber(waited) + add))
    is_done = true
    -- A damaged record of another election must not keep the time from being counted.
    pcall(clear_up)
  end
  raise(':told', ttl)
  if is_done then
    belong()
  end
  remove_released(request)
  return is_done and 'joined' or 'refused\tchanged'
end

local function answer(number)
  local others = mismatch(memory[':format'], FORMAT, memory[':voters'], memory[':voter'])
  if others then
    return others
  end
  local at = places[number]
  local kind, proposal = ARGV[at], ARGV[at + 5]
  local request = {election = ARGV[at + 1], group = ARGV[at + 2], old_key = KEYS[2 * number],
    lease_key = KEYS[2 * number + 1], seen_instance = ARGV[at + 3], is_lost = is_lost}
  if request.seen_instance ~= '' then
    request.seen_version = number_of(ARGV[at + 4], 'the version')
  end
  -- -2: there is none. The users that programs of format 1 needed may lack the right to EXISTS.
  if redis.call('PTTL', request.old_key) ~= -2 then
    local differs = read_old_record(request)
    if differs then
      return differs
    end
  end
  if request.seen_instance == memory[':instance'] and stored(request).version < request.seen_version then
    -- Somebody put an earlier state back.
    request.is_lost = true
  end
  if request.is_lost then
    if kind == 'observe' and proposal ~= '' then
      begin_memory(proposal)
      request.is_lost = false
    elseif kind == 'join' or not request.old then
      return 'amnesia'
    end
  end
  local record = recall(request)
  if record.place == 'format1' and not (kind == 'observe' and proposal == '') then
    note_old_record(request, record)
  end
  local key = look_at_lease(request, record)
  return operations[kind](request, record, key, unpack(ARGV, at + 5, at + 4 + ARGUMENTS[kind]))
end

return answer
end
