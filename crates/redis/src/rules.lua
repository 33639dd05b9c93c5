-- The complete rules, for requests that fast_path.lua does not answer. They are wrapped in a function, because creating their
-- closures takes longer than most requests do. It returns the function that answers a request by its number, and ends in
-- operations.lua. This file reads and writes records.
local function rules()

local SHORTEST_TTL, LONGEST_TTL = 1000, 600000
local NUMBER_LIMIT = 9007199254740992
-- How far a suggested term may be ahead of the server's clock, in ms.
local MOST_AHEAD = 500

-- Lua would write 1.7e+15.
local function whole(number)
  return string.format('%.0f', number)
end

-- A number from the caller: an integer below 2^53 without leading zeros. Anything else is an error that changes nothing.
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

-- `text` is written instead if the Redis user lacks the right to HDEL.
local function remove(field, text)
  memory[field], changed[field], removed[field] = false, nil, text
end

-- Reads fields that have not been read yet.
local function fetch(...)
  local fields = {...}
  for _, field in ipairs(fields) do
    if memory[field] == nil then
      for index, value in ipairs(redis.call('HMGET', MEMORY, ...)) do
        if memory[fields[index]] == nil then
          memory[fields[index]] = value
        end
      end
    end
  end
end

-- Whether a value of `:voters` names one of the caller's lists, or both, with a lower number than the caller has.
-- A caller with the former list does not undo a change (`ListVersion::would_undo`).
local function is_earlier(voters)
  local number, names = string.match(voters, '^([1-9]%d*) (.*)$')
  local former, present = string.match(OUR_LISTS, '^(.*)>(.*)$')
  local our_number, our_names = string.match(OUR_VOTERS, '^(%d+) (.*)$')
  return number and tonumber(number) < tonumber(our_number) and (our_names ~= former or names == former or number == '1')
    and (names == OUR_LISTS or names == former or names == present)
end

local function mismatch(request, format, ours, voters, voter)
  if (format and format ~= ours) or (voters and voters ~= OUR_VOTERS and not is_earlier(voters))
    or (voter and voter ~= OUR_VOTER) then
    local lease = redis.pcall('GET', request.lease_key)
    local has_holder = type(lease) == 'string' and string.find(lease, '^quorate%d*:')
    return table.concat({'mismatch', has_holder and '1' or '0', ours, format or '', voters or '', voter or ''}, '\t')
  end
end

-- Begins a new incarnation of the memory. It keeps the list of voters, and the highest term and longest ttl as hints.
local function begin_memory(proposal)
  -- Without INFO the proposal stands for the process: two names of one server still show the same.
  local process = TRUST == 'none' and identity(redis.call('INFO', 'server'), 'run_id') or proposal .. '00000000'
  local run = process .. ' ' .. HISTORY
  fetch(':address')
  local before = memory
  -- No needless DEL: on Redis 6.2 a DEL in the statistics makes the server count as used.
  if redis.call('PTTL', MEMORY) ~= -2 then
    redis.call('DEL', MEMORY)
  end
  memory, changed, removed, is_lost = {}, {}, {}, false
  for _, field in ipairs({':format', ':voters', ':voter', ':address', ':highest', ':told'}) do
    if before[field] then
      put(field, before[field])
    end
  end
  memory[':age'], memory[':marks'], memory[':unused'], memory[':lost'] = false, false, false, false
  put(':run', run)
  if EPOCH ~= '0' then
    put(':epoch', EPOCH)
  end
  -- The time keeps a late duplicate of an old proposal from bringing an old instance back.
  put(':instance', proposal .. ' ' .. time_us() .. ' ' .. run)
  put(':waited', '0')
  if TRUST == 'all' then
    -- Old at once. The floor is the largest term that a grant could have been given.
    local floor = whole(math.max(tonumber(memory[':highest']) or 0, math.floor(time_us() / 1000) + MOST_AHEAD))
    put(':floor', floor)
    put(':highest', floor)
    put(':waited', whole(OLD))
  end
end

-- The election's record and true; or the summary of its group's removed records and false.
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

-- Binds the memory to the caller's list of voters, unless it is bound already.
local function bind_voter_list()
  if not memory[':format'] then
    put(':format', STORED_FORMAT)
    put(':voters', OUR_VOTERS)
    put(':voter', OUR_VOTER)
  end
end

local function store(request, record)
  put('=' .. request.election, text_of(record))
  if record.released and memory['~' .. request.election] then
    remove('~' .. request.election, '')
  end
end

-- Releases a record without its ballot: the holder may still lead at other voters, and must be able to adopt this one again.
local function take_from_holder(request, record)
  record.released, record.version, record.holder = true, record.version + 1, ''
  store(request, record)
end

-- The election's record; without one, the summary of its group with at least the floor as its term.
local function effective_record(request)
  local record, is_kept = stored(request)
  record.is_kept = is_kept
  if not is_kept then
    record.term = math.max(record.term, tonumber(memory[':floor']) or 0)
  end
  return record
end

-- The summary of the removed records of the election's group: their highest version, term and ttl.
local function rest_of(request)
  return (stored({election = '', group = request.group}))
end

-- Removes a released record as soon as the name counts as free without it. Its version, term and ttl go into the summary of
-- its group. If the Redis user lacks the right to HDEL, the record stays, with the summary's new version.
local function remove_released(request)
  local record, is_kept = stored(request)
  if not is_kept or not record.released or not is_older_than(record.ttl) then
    return
  end
  local rest = rest_of(request)
  local removals = math.max(record.version, (tonumber(memory[':removals']) or 0) + 1)
  put(':removals', whole(removals))
  put(request.group, text_of({version = removals, released = true,
    term = math.max(rest.term, record.term), ttl = math.max(rest.ttl, record.ttl), holder = record.holder, who = ''}))
  record.version = removals
  store(request, record)
  remove('=' .. request.election, text_of(record))
  groups['=' .. request.election] = request.group
end

-- Classic Redlock clients see the lease key.
local function lease_value(record)
  return record.has_format_1 and record.holder or 'quorate2' .. string.sub(record.holder, 8)
end

-- The lease key: 'free', 'holder' or 'foreign'. A key of Quorate that does not match the record is stale, and is deleted.
local function classify_lease_key(request, record)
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
