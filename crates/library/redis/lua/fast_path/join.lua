-- All elections of a process send the same elapsed time, and only the first `join` adds it. This refuses the others.
-- dispatch.lua says what all files of the fast path promise.
local voter = ...
local memory = voter.memory

return function(old_key, lease_key, field, _, group, seen_instance, seen_version, _, instance, floor, add, waited, ttl)
  if instance ~= memory[':instance'] or floor ~= '' or waited == memory[':waited']
    or not string.find(add .. ' ' .. ttl, '^%d+ [1-9]%d%d%d+$') or ttl + 0 > voter.MAX_TTL then
    return
  end
  local text, lease = memory[field], redis.call('GET', lease_key)
  local version, holder
  if text then
    version, holder = string.match(text, '^(%d+) 0 %d+ %d+ quorate(:%x+) ')
  else
    version = not memory[group] and '0' or string.match(memory[group], '^(%d+) 1 %d+ %d+ %S')
  end
  local is_explained = not lease and not (voter.NEEDS_KEY and text) or holder and lease == 'quorate2' .. holder
  local is_rolled_back = seen_instance == instance and version and version + 0 < seen_version + 0
  if version and is_explained and not is_rolled_back and redis.call('PTTL', old_key) == -2 then
    return 'refused\tchanged'
  end
end
