-- Notes decide nothing about who may lead, so the server's clock may end them.
-- KEYS: each has the notes of one kind. ARGV: how many of a kind are kept at most; then for each key its retention, its
-- selection, the channel and the message of a hint ('': there is none), how many notes are written, and of each its name, its
-- text ('' removes it) and for how many ms it lasts.
-- Answers the selected notes of each kind in their stored order: name, text and what is left in ms of each.
local MAX_NOTES = tonumber(ARGV[1])
-- At least as many ended requests as there can be others. Every candidate reads them all, once per ttl.
local MAX_REQUESTS = 200
local MAX_HISTORY, MAX_PER_ELECTION = 500, 10

local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)

local function election_of(name)
  return string.match(name, ' (.*)') or ''
end

local function unexpired(stored)
  local is_readable, notes = pcall(cjson.decode, stored or '[]')
  local present = {}
  for _, note in ipairs(is_readable and notes or {}) do
    if note[3] > now then
      present[#present + 1] = note
    end
  end
  return present
end

local function written(notes, given)
  local kept = {}
  if given.text ~= '' then
    kept[1] = {given.name, given.text, given.ends}
  end
  for _, note in ipairs(notes) do
    if note[1] ~= given.name then
      kept[#kept + 1] = note
    end
  end
  return kept
end

local function first(notes, count)
  for index = #notes, count + 1, -1 do
    notes[index] = nil
  end
  return notes
end

local function has_ended(request)
  local is_readable, fields = pcall(cjson.decode, request[2])
  return is_readable and type(fields) == 'table'
    and (fields.wish == cjson.null or request[3] - (tonumber(fields.outlives_ms) or 0) <= now)
end

-- nil if the request has no number that can be compared exactly. Then whether it only ends the one before.
local function number_of(text)
  local is_readable, fields = pcall(cjson.decode, text)
  local number = is_readable and type(fields) == 'table' and fields.number
  if type(number) == 'number' and number < 2 ^ 53 then
    return number, fields.wish == cjson.null
  end
end

-- Candidates copy the requests that a voter has lacked, and such a copy may arrive after the next request.
local function is_outdated(requests, name, text)
  for _, request in ipairs(requests) do
    if request[1] == name then
      local stored, is_stored_end = number_of(request[2])
      local given, is_given_end = number_of(text)
      -- From a host whose clock is behind, a request has the same number as the end of the one before.
      return stored and given and (given < stored or given == stored and is_given_end and not is_stored_end)
    end
  end
  return false
end

-- Which notes stay, for each `Retention` of notes.rs. Each gets them with the newest first.
local retain = {}

function retain.newest(notes)
  return first(notes, MAX_NOTES)
end

-- Pauses get the room first, and ended requests last.
function retain.requests(notes)
  local kept, switchovers, ended = {}, {}, {}
  for _, note in ipairs(notes) do
    local in_force = string.match(note[1], '^switchover ') and switchovers or kept
    table.insert(has_ended(note) and ended or in_force, note)
  end
  for _, later in ipairs({switchovers, ended}) do
    for _, note in ipairs(later) do
      kept[#kept + 1] = note
    end
  end
  return first(kept, MAX_REQUESTS)
end

function retain.history(notes)
  return first(notes, MAX_HISTORY)
end

local function store(key, notes)
  local last = 0
  for _, note in ipairs(notes) do
    last = math.max(last, note[3])
  end
  if last > now then
    redis.call('SET', key, cjson.encode(notes), 'PX', string.format('%.0f', last - now))
  else
    redis.call('DEL', key)
  end
end

local taken = 1
local function argument()
  taken = taken + 1
  return ARGV[taken]
end

-- A `Selection` of notes.rs.
local function selection_of(text)
  local latest, names = string.match(text, '^latest (%d+)(.*)')
  if not latest then
    return {group = string.match(text, '^group (%d+)')}
  end
  local elections = {}
  for name in string.gmatch(names, '[^\n]+') do
    elections[#elections + 1] = name
  end
  return {elections = elections, latest = tonumber(latest)}
end

local function about(elections, notes)
  local is_wanted, selected = {}, {}
  for _, election in ipairs(elections) do
    is_wanted[election] = true
  end
  for _, note in ipairs(notes) do
    selected[#selected + 1] = is_wanted[election_of(note[1])] and note or nil
  end
  return selected
end

local function exchange(key, retention, selection, given)
  if retention == 'by election' then
    return include('history', now, MAX_NOTES, MAX_PER_ELECTION, unexpired, written, election_of)(key, selection, given)
  end
  local notes = unexpired(redis.call('GET', key))
  for _, note in ipairs(given) do
    if retention ~= 'requests' or not is_outdated(notes, note.name, note.text) then
      notes = written(notes, note)
    end
  end
  if #given > 0 then
    notes = retain[retention](notes)
    store(key, notes)
  end
  return selection.elections and about(selection.elections, notes) or notes
end

local kinds = {}
for index, key in ipairs(KEYS) do
  local retention = argument()
  local selection = selection_of(argument())
  local channel = argument()
  local message = argument()
  local given = {}
  for number = 1, tonumber(argument()) do
    local name = argument()
    local text = argument()
    given[number] = {name = name, text = text, ends = now + tonumber(argument())}
  end
  kinds[index] = exchange(key, retention, selection, given)
  if channel ~= '' then
    -- Without the right to the channel they look later.
    redis.pcall('PUBLISH', channel, message)
  end
end

local answer = {}
for index, notes in ipairs(kinds) do
  answer[index] = {}
  for _, note in ipairs(notes) do
    local fields = answer[index]
    fields[#fields + 1] = note[1]
    fields[#fields + 1] = note[2]
    fields[#fields + 1] = string.format('%.0f', note[3] - now)
  end
end
return answer
