-- Records of format 1 (docs/design/protocol.md, section 7): a hash for each election, under its `old_key`. No other file knows their
-- fields. admin.lua only reads them, and passes no modules.
local voter, numbers, fields, binding, records = ...
local format_1 = {}

-- The stored fields; false where one is absent. survey.lua passes on the first eight in this order.
function format_1.fields(old_key)
  return redis.call('HMGET', old_key, 'format', 'electorate', 'voter', 'holder', 'released', 'term', 'ttl', 'who', 'run',
    'standing', 'instance', 'version')
end

-- The record of format 1, if there is one; or nil and the mismatch. It counts if it is a member's, written since the
-- server's last restart.
function format_1.read(request)
  -- -2: there is none. The users that programs of format 1 needed may lack the right to EXISTS.
  if redis.call('PTTL', request.old_key) == -2 then
    return
  end
  local format, voters, name, holder, released, term, ttl, who, run, standing, instance, version =
    unpack(format_1.fields(request.old_key))
  -- Only INFO can tell whether it counts, so the other modes convert nothing.
  local differs = binding.mismatch(request, format, voter.TRUST == 'none' and '1' or voter.FORMAT, voters, name)
  if differs then
    return nil, differs
  end
  -- A damaged number counts as none. It must not reach the fields that all elections share.
  local function number(text, limit)
    local found = tonumber(string.match(text or '', '^%d+$') or '0')
    return found < limit and found or 0
  end
  local counts = string.sub(run or '', -40) == voter.HISTORY and standing == 'member'
    and instance and holder and version and released
  local old = {may_lack_ttl = true, released = released == '1', ttl = number(ttl, voter.MAX_TTL + 1), who = who or '',
    holder = string.match(holder or '', '^quorate:' .. string.rep('%x', 32) .. '$') or ''}
  old.lease_value = old.holder
  local before = old.released and not voter.is_lost and records.stored(request)
  if before and before.holder ~= '' and not before.released then
    -- A program of format 1 that was started by mistake has begun the old record, next to a holder that it cannot see.
    old = before
  end
  old.version, old.term = number(version, voter.LIMIT / 2), math.max(number(term, voter.LIMIT), old.term or 0)
  old.counts, old.is_kept, old.memory = counts, true, {[':instance'] = instance, [':run'] = run, [':voters'] = voters}
  return old
end

-- Moves the record into the memory, or keeps its numbers as hints. The same script deletes the old key.
function format_1.convert(request, old)
  local before, rest = records.stored(request), records.rest_of(request)
  local ttl = old.ttl >= numbers.MIN_TTL and old.ttl or nil
  if old.counts then
    if old.holder ~= '' and redis.pcall('GET', request.lease_key) == old.holder then
      redis.call('SET', request.lease_key, records.lease_value({holder = old.holder}), 'KEEPTTL')
    end
    -- `before` may be the note that 8712a15 keeps of the old record.
    old.version, old.term = math.max(old.version, before.version, rest.version) + 1, math.max(old.term, before.term, rest.term)
    old.ttl = ttl or voter.MAX_TTL
    records.store(request, old)
    binding.bind_voter_list()
  elseif old.term > rest.term or (ttl or 0) > rest.ttl then
    rest.term, rest.ttl = math.max(rest.term, old.term), math.max(rest.ttl, ttl or 0)
    fields.put(request.group, records.text_of(rest))
  end
  fields.raise(':told', ttl or 0)
  -- Without a floor it would look as if an epoch of this memory had been lost.
  if voter.memory[':floor'] then
    fields.raise(':highest', old.term)
  end
  redis.call('DEL', request.old_key)
end

return format_1
