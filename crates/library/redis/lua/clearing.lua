-- Removes the records of crashed holders, and released or pinned records that could not be removed at the time.
local voter, numbers, fields, records, marking = ...
local memory = voter.memory
local clearing = {}

-- The fields scanned by a `join` that adds time, and by a grant; and the most fields with which `:told` is still lowered.
clearing.FIELDS_PER_COUNT, clearing.FIELDS_PER_GRANT, clearing.MAX_FIELDS = 1000, 256, 20000
-- Fields that one script may go through: Lua can pass no more than some 8000 values to a command.
local fields_left = 1500
local RECORD_SIGN, MARKS_SIGN = string.byte('=~', 1, 2)

-- The same hash as `group_of` in Rust: FNV-1a, folded.
local function group_of(election)
  local hash = 2166136261
  for index = 1, #election do
    hash = bit.bxor(hash, string.byte(election, index)) % 4294967296
    hash = (hash * 403 + hash % 256 * 16777216) % 4294967296
  end
  return string.format(':rest:%03x', bit.bxor(hash, bit.rshift(hash, 12), bit.rshift(hash, 24)) % 4096)
end

-- Whether a held record has stayed unchanged for 2·O. That is twice a candidate's wait, so a candidate can take it over first.
-- The time is measured by marks, or by `:waited` against a note that this function keeps for the record's version:
--   `?W`  `:waited` was W when the version was first seen. The next time added to it may have begun before the version.
--   `W`   `:waited` became W after the version existed, so all time added since then counts.
local function is_abandoned(other, record, marks, sent)
  local waited, wait = tonumber(memory[':waited']), 2 * voter.observer_wait(record.ttl)
  if (marking.unchanged_for(marks, sent) or 0) >= wait then
    return true
  end
  if voter.TRUST == 'all' and marking.renewed_at(marks) and (voter.time_us() - marking.renewed_at(marks)) / 1000 >= wait then
    return true
  end
  local is_before, noted = string.match(marks.note, '^(%??)(%d+)$')
  if not noted then
    marks.note = '?' .. voter.whole(waited)
  elseif is_before == '' then
    return waited - noted >= wait
  elseif tonumber(noted) < waited then
    marks.note = voter.whole(waited)
  end
  marking.put_marks(other, marks)
  return false
end

-- Whether the record was written within its ttl: a live holder needs no note, and a pin must last until its grant. That is true
-- of nearly all records, so this reads only three numbers.
local function is_recent(text, marks)
  local version, ttl = string.match(text, '^(%d+) [01] %d+ (%d+) ')
  local marked_version, written_at = string.match(marks, '^(%d+) %x+,%d+,%d+,(%d+),')
  local written_ago = version and version == marked_version and voter.time_us() - written_at
  return written_ago and written_ago >= 0 and written_ago < ttl * 1000
end

local function clear_up_one(election, sent)
  local other = {election = election}
  if not memory['=' .. election] then
    -- A program of commit 8712a15 has removed the record, and knows no marks.
    return memory['~' .. election] and fields.remove('~' .. election, '')
  end
  local record = records.stored(other)
  local marks = marking.marks_of(other, record.version)
  if not record.released then
    if not is_abandoned(other, record, marks, sent) then
      return
    end
    records.take_from_holder(other, record)
  end
  other.group = group_of(election)
  fields.fetch(other.group)
  records.remove_released(other)
end

-- Scans the next page of the memory, and the records that this script has written.
function clearing.clear_up(request, count)
  fields.fetch(':cursor')
  local page = fields_left > 0 and redis.pcall('HSCAN', voter.MEMORY, memory[':cursor'] or '0', 'MATCH', '[=~]*', 'COUNT', count)
  -- The user may lack this right: then nothing is cleared up.
  if not page or page.err then
    return
  end
  fields.put(':cursor', page[1])
  local is_listed, listed, elections = {}, 0, {}
  local function list(field)
    local sign = string.byte(field)
    local election = (sign == RECORD_SIGN or sign == MARKS_SIGN) and string.sub(field, 2)
    if election and not is_listed[election] and listed < fields_left then
      is_listed[election], listed = true, listed + 1
    end
  end
  for index = 1, #page[2], 2 do
    local field = page[2][index]
    list(field)
    if memory[field] == nil then
      memory[field] = page[2][index + 1]
    end
  end
  for field in pairs(voter.changed) do
    list(field)
  end
  fields_left = fields_left - listed
  for election in pairs(is_listed) do
    local field, marks_field = '=' .. election, '~' .. election
    if memory[field] == nil or memory[marks_field] == nil then
      fields.fetch(field, marks_field)
    end
    if not is_recent(memory[field] or '', memory[marks_field] or '') then
      elections[#elections + 1] = election
    end
  end
  table.sort(elections)
  for _, election in ipairs(elections) do
    -- A damaged record of another election must stop neither this request nor the clearing of others.
    pcall(clear_up_one, election, request.sent)
  end
end

-- Lowers `:told` from the value that a reset assumes to the longest ttl of the holders, once no leader can rely on it.
function clearing.forget_assumed_ttl()
  if tonumber(memory[':told']) ~= voter.MAX_TTL or not voter.is_older_than(voter.MAX_TTL) then
    return
  end
  local page = redis.pcall('HSCAN', voter.MEMORY, '0', 'MATCH', '=*', 'COUNT', clearing.MAX_FIELDS)
  if page[1] ~= '0' then
    return
  end
  local longest = numbers.MIN_TTL
  local function note(text)
    longest = math.max(longest, tonumber(string.match(text or '', '^%d+ 0 %d+ (%d+) ') or '0'))
  end
  for index = 1, #page[2], 2 do
    note(memory[page[2][index]] == nil and page[2][index + 1])
  end
  for field, text in pairs(memory) do
    note(string.sub(field, 1, 1) == '=' and text)
  end
  fields.put(':told', voter.whole(math.min(longest, voter.MAX_TTL)))
end

return clearing
