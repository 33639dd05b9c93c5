-- A mark records since when a host has known the memory, or one version of a record. It is `CLOCK,BOOT,RAW,TIME,PASSED`: the
-- host's clock id and two clock readings from a request, the server's time at its arrival, and the ms that had passed by then.
-- In a list, each mark follows a blank.
local voter, numbers, fields = ...
local memory = voter.memory
local marking = {}

local MAX_HOSTS = 16

-- How many ms have passed, by the marks of the caller's host; nil if it has none that proves anything.
local function proven(marks, sent)
  local clock, boot, raw = string.match(sent, '^(%x+),(%d+),(%d+)$')
  local most
  for marked_boot, marked_raw, time, passed in string.gmatch(clock and marks or '', ' ' .. (clock or '')
    .. ',(%d+),(%d+),(%d+),(%d+)') do
    local least = math.min(boot - marked_boot, raw - marked_raw, math.floor((voter.time_us() - time) / 1000))
    if least >= 0 then
      -- Both readings were rounded down.
      most = math.max(most or 0, passed + math.max(least - 1, 0))
    end
  end
  return most
end

-- Returns the list with a mark of the caller's host. In a full list, the oldest mark is replaced only after the longest ttl:
-- otherwise many hosts that take turns would evict each other's marks for ever. Those hosts may never return, so a host that
-- is waiting replaces the newest mark.
local function with_mark(marks, sent, passed, is_waiting)
  if proven(marks, sent) then
    return marks
  end
  marks = string.gsub(marks, ' ' .. string.match(sent, '^%x*') .. ',%S+', '')
  local _, hosts = string.gsub(marks, ' ', ' ')
  if hosts >= MAX_HOSTS then
    local time, others = string.match(marks, '^ %x+,%d+,%d+,(%d+)%S*(.*)$')
    if not time or math.abs(voter.time_us() - time) >= voter.MAX_TTL * 1000 then
      marks = others or ''
    elseif is_waiting then
      marks = string.match(marks, '^(.*) ')
    else
      return marks
    end
  end
  return marks .. ' ' .. sent .. ',' .. voter.time_us() .. ',' .. voter.whole(passed)
end

-- Leaves a mark on a memory that is too young for some ttl. With `asks_marks` also raises its age by that mark.
function marking.mark_memory(request, asks_marks)
  if request.sent == '' or math.max(memory[':waited'], tonumber(memory[':age']) or 0) >= voter.OLD then
    return
  end
  local marks = memory[':marks'] or ''
  if request.seen_instance == memory[':instance']
    and (asks_marks or not string.find(marks, string.sub(request.sent, 1, 17), 1, true)) then
    local more = with_mark(marks, request.sent, 0, asks_marks)
    if more ~= marks then
      fields.put(':marks', more)
    end
  end
  if asks_marks then
    fields.raise(':age', proven(memory[':marks'], request.sent) or 0)
  end
end

-- What is known about this version of a record: `VERSION HOLDER NOTE` and the list of the observers' marks. `-` stands for none.
function marking.marks_of(request, version)
  local marked, holder, note, observers = string.match(memory['~' .. request.election] or '', '^(%d+) (%S+) (%S+)(.*)$')
  if tonumber(marked or '') ~= version then
    return {version = version, holder = '-', note = '-', observers = ''}
  end
  return {version = version, holder = holder, note = note, observers = observers}
end

function marking.put_marks(request, marks)
  local text = voter.whole(marks.version) .. ' ' .. marks.holder .. ' ' .. marks.note .. marks.observers
  if text ~= memory['~' .. request.election] then
    fields.put('~' .. request.election, text)
  end
end

-- A trusted server may have lost later renewals unnoticed, so there the holder's mark proves nothing.
function marking.unchanged_for(marks, sent)
  return proven((voter.TRUST == 'none' and ' ' .. marks.holder or '') .. marks.observers, sent)
end

-- The server's time at the holder's last renewal.
function marking.renewed_at(marks)
  return string.match(marks.holder, '^%x+,%d+,%d+,(%d+),')
end

-- Leaves the observer's mark, with the ms for which it has watched this version.
function marking.mark_record(request, marks, watched)
  if request.sent ~= '' and request.seen_instance == memory[':instance'] and request.seen_version == marks.version then
    marks.observers = with_mark(marks.observers, request.sent, numbers.parse(watched, 'the time'), true)
    marking.put_marks(request, marks)
  end
end

-- Sets the holder's mark for the record's new version. If the same ballot held the version before, a request that was sent
-- later may have arrived earlier: the later reading stays, and without a known one there is no mark.
function marking.mark_holder(request, version, is_new_holder)
  local sent = request.sent
  if not is_new_holder then
    local before = string.match(marking.marks_of(request, version - 1).holder, '^%x+,%d+,%d+') or ''
    if string.sub(before, 1, 16) ~= string.sub(sent, 1, 16) then
      return
    end
    sent = before > sent and before or sent
  end
  if sent ~= '' then
    marking.put_marks(request, {version = version, holder = sent .. ',' .. voter.time_us() .. ',0', note = '-', observers = ''})
  end
end

return marking
