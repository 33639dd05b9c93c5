-- Renews a lease whose term and ttl stay the same. dispatch.lua says what all files of the fast path promise.
local voter = ...
local memory, changed = voter.memory, voter.changed
local call, find, sub = redis.call, string.find, string.sub

local instance = memory[':instance']
local told = (memory[':told'] or 0) + 0
local mark_end = ',' .. voter.time_us() .. ',0 -'

return function(_, lease_key, field, marks_field, _, seen_instance, seen_version, sent, ballot, term, ttl)
  local text, marks = memory[field], memory[marks_field]
  if not text or not marks or sent == '' then
    return
  end
  local version = string.match(text, '^%d+ ')
  local after = version and #version + 1
  if not version or find(text, '0 ' .. term .. ' ' .. ttl .. ' ' .. ballot .. ' ', after, true) ~= after then
    return
  end
  -- The holder's mark is of this version and of the same clocks, and not later than this request.
  local marked = sub(marks, after, after + #sent - 1)
  if find(marks, version, 1, true) ~= 1 or marked ~= sent and (marked > sent or sub(marked, 1, 16) ~= sub(sent, 1, 16)) then
    return
  end
  version = version + 0
  if seen_instance == instance and version < seen_version + 0 or term + 0 > memory[':highest'] + 0 or ttl + 0 > told then
    return
  end
  local lease, lease_value = call('GET', lease_key), 'quorate2' .. sub(ballot, 8)
  if (lease or voter.NEEDS_KEY) and lease ~= lease_value then
    return
  end
  -- PEXPIRE is faster than SET.
  if not lease or call('PEXPIRE', lease_key, ttl) == 0 then
    call('SET', lease_key, lease_value, 'PX', ttl)
  end

  version = voter.whole(version + 1)
  text, marks = version .. sub(text, after - 1), version .. ' ' .. sent .. mark_end
  memory[field], changed[field], memory[marks_field], changed[marks_field] = text, text, marks, marks
  return 'confirmed\t' .. term
end
