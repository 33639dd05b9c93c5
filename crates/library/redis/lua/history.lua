-- The history of single elections: a hash in which a request touches only the elections that it names.
-- The field `=ELECTION` has the notes of one, the largest term first. The fields `0` to `63` bound the total: each lists the
-- elections of one group and their numbers of notes, the last written first.
local now, max_notes, assured_notes, unexpired, written, election_of = ...
-- Ten notes each for about 1,600 elections, in some 5 MB.
local GROUPS, MAX_PER_GROUP = 64, 256

local function group_of(election)
  local hash = 0
  for index = 1, #election do
    hash = (hash * 131 + string.byte(election, index)) % 1000003
  end
  return tostring(hash % GROUPS)
end

local function read_group(key, group)
  local is_readable, entries = pcall(cjson.decode, redis.call('HGET', key, group) or '[]')
  return is_readable and entries or {}
end

local function read(key, election)
  return unexpired(redis.call('HGET', key, '=' .. election))
end

local function store(key, field, list, count)
  for index = #list, count + 1, -1 do
    list[index] = nil
  end
  if #list > 0 then
    redis.call('HSET', key, field, cjson.encode(list))
  elseif type(redis.pcall('HDEL', key, field)) == 'table' then
    -- The user lacks the right to clear up.
    redis.call('HSET', key, field, '[]')
  end
end

local function term_of(note)
  return tonumber(string.match(note[1], '^%d+') or 0)
end

-- Who gives up a note: the one with the most, if it has more than is assured; or else the one that was written longest ago.
local function next_to_shrink(entries)
  local largest = entries[1]
  for _, entry in ipairs(entries) do
    if entry.count >= largest.count then
      largest = entry
    end
  end
  return largest.count > assured_notes and largest or entries[#entries]
end

local function make_room(key, election, count)
  local group = group_of(election)
  local entries, total = {}, count
  if count > 0 then
    entries[1] = {election = election, count = count}
  end
  for _, entry in ipairs(read_group(key, group)) do
    if entry.election ~= election then
      entries[#entries + 1] = entry
      total = total + entry.count
    end
  end
  local shrunk, is_shrunk = {}, {}
  for _ = MAX_PER_GROUP + 1, total do
    local entry = next_to_shrink(entries)
    entry.count = entry.count - 1
    if not is_shrunk[entry] then
      is_shrunk[entry] = true
      shrunk[#shrunk + 1] = entry
    end
    if entry.count == 0 then
      entries[#entries] = nil
    end
  end
  for _, entry in ipairs(shrunk) do
    store(key, '=' .. entry.election, read(key, entry.election), entry.count)
  end
  store(key, group, entries, #entries)
end

local function write(key, given)
  local elections, lists, last_end = {}, {}, now
  for _, note in ipairs(given) do
    local election = election_of(note.name)
    if not lists[election] then
      elections[#elections + 1] = election
    end
    lists[election] = written(lists[election] or read(key, election), note)
    last_end = math.max(last_end, note.ends)
  end
  for _, election in ipairs(elections) do
    local notes = lists[election]
    table.sort(notes, function(one, other) return term_of(one) > term_of(other) end)
    store(key, '=' .. election, notes, max_notes)
    make_room(key, election, #notes)
  end
  if last_end > now then
    redis.call('PEXPIRE', key, string.format('%.0f', last_end - now))
  end
end

return function(key, selection, given)
  write(key, given)
  local elections = selection.elections or {}
  for _, entry in ipairs(selection.group and read_group(key, selection.group) or {}) do
    elections[#elections + 1] = entry.election
  end
  local selected = {}
  for _, election in ipairs(elections) do
    local notes = read(key, election)
    for index = 1, math.min(#notes, selection.latest or max_notes) do
      selected[#selected + 1] = notes[index]
    end
  end
  return selected
end
