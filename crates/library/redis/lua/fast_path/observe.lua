-- Polls a name that is held or has no record. dispatch.lua says what all files of the fast path promise.
local voter = ...
local memory = voter.memory
local call, match = redis.call, string.match

local instance = memory[':instance']
-- The fields about the memory, and the only two of them that the fast path changes.
local shown, shown_highest, shown_removals

-- These two return the version and the response.
local function without_record(rest, old_key, lease_key)
  local version, term, ttl, holder = '0', '0', '0', ''
  if rest then
    version, term, ttl, holder = match(rest, '^(%d+) 1 (%d+) (%d+) (%S+) $')
  end
  if not version or call('PTTL', old_key) ~= -2 or call('GET', lease_key) then
    return
  end
  local floor = memory[':floor']
  if floor and floor + 0 > term + 0 then
    term = floor
  end
  return version, shown .. '\tnowhere\t' .. (holder == '-' and '' or holder) .. '\t' .. version .. '\t1\t' .. term .. '\t'
    .. (ttl == '0' and '' or ttl) .. '\tfree\t-2\t\t\t\t\t\t'
end

local function with_holder(text, lease_key)
  local version, term, ttl, holder, who_at = match(text, '^(%d+) 0 (%d+) (%d+) quorate(:%x+) ()')
  -- No ttl has more than six digits, unless the record is damaged.
  if not version or #ttl > 6 then
    return
  end
  local lease = call('GET', lease_key)
  local left = lease and call('PTTL', lease_key) or -2
  if lease and (lease ~= 'quorate2' .. holder or left < 0 or left > ttl + 0) or voter.NEEDS_KEY and not lease then
    return
  end
  return version, shown .. '\tmemory\tquorate' .. holder .. '\t' .. version .. '\t0\t' .. term .. '\t' .. ttl
    .. (lease and '\tholder\t' or '\tfree\t') .. voter.whole(left) .. '\t\t\t\t\t\t' .. string.sub(text, who_at)
end

return function(old_key, lease_key, field, _, group, seen_instance, seen_version, sent, proposal, options, sighting)
  local text = memory[field]
  -- Marks have nothing to prove about a name without a record in an old memory.
  local asks_more = options ~= '' and (options ~= 'm' or text or memory[':marks'] ~= nil)
    or sighting ~= '' and sighting ~= voter.shown_sighting()
  if proposal == '' or asks_more or not voter.needs_no_mark(seen_instance, sent) or (memory[':idle'] or '') ~= '' then
    return
  end
  if not shown or shown_highest ~= memory[':highest'] or shown_removals ~= memory[':removals'] then
    shown, shown_highest, shown_removals = 'observed\t' .. voter.shown_memory(memory), memory[':highest'], memory[':removals']
  end
  local version, response
  if text then
    version, response = with_holder(text, lease_key)
  else
    version, response = without_record(memory[group], old_key, lease_key)
  end
  if version and (seen_instance == '' or seen_instance == instance and version + 0 >= seen_version + 0) then
    return response
  end
end
