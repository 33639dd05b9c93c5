
-- Clears up what crashed holders left, and names that were released or pinned and not removed then.
-- How many fields a count of the time goes through, and a grant; and how many a memory may have for `:told` to fall.
local FIELDS_PER_COUNT, FIELDS_PER_GRANT, MOST_FIELDS = 1000, 256, 20000
-- Fields that one script may go through: Lua can pass no more than some 8000 values to a command.
local fields_left = 1500

-- As the callers reckon it: FNV-1a, folded.
local function group_of(election)
  local hash = 2166136261
  for index = 1, #election do
    hash = bit.bxor(hash, string.byte(election, index)) % 4294967296
    hash = (hash * 403 + hash % 256 * 16777216) % 4294967296
  end
  return string.format(':rest:%03x', bit.bxor(hash, bit.rshift(hash, 12), bit.rshift(hash, 24)) % 4096)
end

-- Whether a held record has stayed unchanged for 2·O: twice as long as a candidate watches it, which would rather take it as it
-- is. Notes its version if that is not known yet. The note `?W` says that `:waited` was W: the time that is added next may have
-- begun before the version did. A plain W arose after the version, so all time that is added to it has passed since.
local function is_abandoned(other, record, marks, sent)
  local waited, wait = tonumber(memory[':waited']), 2 * (record.ttl * 101 + 200)
  if (unchanged_for(marks, sent) or 0) * 100 >= wait then
    return true
  end
  local is_before, noted = string.match(marks.note, '^(%??)(%d+)$')
  if not noted then
    marks.note = '?' .. whole(waited)
  elseif is_before == '' then
    return (waited - noted) * 100 >= wait
  elseif tonumber(noted) < waited then
    marks.note = whole(waited)
  end
  put_marks(other, marks)
  return false
end

local function clear_up_one(election, sent)
  local other = {election = election}
  if not memory['=' .. election] then
    -- A program of commit 8712a15 has removed the record, and knows no marks.
    return memory['~' .. election] and remove('~' .. election, '')
  end
  local record = stored(other)
  local marks = marks_of(other, record.version)
  -- Spares a living holder's record a note, and a pin until its grant comes.
  local written_ago = time_us() - (renewed_at(marks) or 0)
  if written_ago >= 0 and written_ago < record.ttl * 1000 then
    return
  end
  if not record.released then
    if not is_abandoned(other, record, marks, sent) then
      return
    end
    -- Not by its holder, who may still lead elsewhere and take this voter back.
    record.released, record.version, record.holder = true, record.version + 1, ''
    store(other, record)
  end
  other.group = group_of(election)
  fetch(other.group)
  remove_released(other)
end

-- Goes through the next page of the memory, and through the records that this script has written.
local function clear_up(request, count)
  fetch(':cursor')
  local page = fields_left > 0 and redis.pcall('HSCAN', MEMORY, memory[':cursor'] or '0', 'MATCH', '[=~]*', 'COUNT', count)
  -- The user may lack this right: then nothing is cleared up.
  if not page or page.err then
    return
  end
  put(':cursor', page[1])
  local is_listed, elections = {}, {}
  local function list(field)
    local election = string.match(field, '^[=~](.*)$')
    if election and not is_listed[election] and #elections < fields_left then
      is_listed[election], elections[#elections + 1] = true, election
    end
  end
  for index = 1, #page[2], 2 do
    local field = page[2][index]
    list(field)
    if memory[field] == nil then
      memory[field] = page[2][index + 1]
    end
  end
  for field in pairs(changed) do
    list(field)
  end
  fields_left = fields_left - #elections
  table.sort(elections)
  for _, election in ipairs(elections) do
    fetch('=' .. election, '~' .. election)
    -- A damaged record of another election must stop neither this request nor the clearing of others.
    pcall(clear_up_one, election, request.sent)
  end
end

-- Lowers `:told` from the value that a reset assumes to the longest ttl of the holders, once no leader can rely on it.
local function forget_assumed_ttl()
  if tonumber(memory[':told']) ~= LONGEST_TTL or not is_older_than(LONGEST_TTL) then
    return
  end
  local page = redis.pcall('HSCAN', MEMORY, '0', 'MATCH', '=*', 'COUNT', MOST_FIELDS)
  if page[1] ~= '0' then
    return
  end
  local longest = SHORTEST_TTL
  local function note(text)
    longest = math.max(longest, tonumber(string.match(text or '', '^%d+ 0 %d+ (%d+) ') or '0'))
  end
  for index = 1, #page[2], 2 do
    note(memory[page[2][index]] == nil and page[2][index + 1])
  end
  for field, text in pairs(memory) do
    note(string.sub(field, 1, 1) == '=' and text)
  end
  put(':told', whole(math.min(longest, LONGEST_TTL)))
end
