-- Reserves a name for its holder on another server, from which this voter's address has moved here (moved_address.rs).
-- A reservation is only a lease key, which others respect as they would a Redlock client's. The memory does not change.
local voter = ...
local memory = voter.memory
local reservations = {}

-- The time at which the holder's server began its memory, and the holder's ballot; or nil if the value is no reservation.
function reservations.parse(value)
  return string.match(type(value) == 'string' and value or '', '^held at (%d+) by (.*)')
end

-- Whether the lease key is a reservation. A key without a ttl was not written by Quorate.
function reservations.is_reserved(request)
  return reservations.parse(redis.pcall('GET', request.lease_key)) and redis.call('PTTL', request.lease_key) >= 0
end

-- `record` and `key` are nil if the memory is lost. `origin` is the instance on the caller's server. The caller has known
-- this server for `known_for` ms. With a `channel`, the response says whether anybody waits for the name.
function reservations.reserve(request, record, key, ballot, ttl, origin, known_for, is_renewal, channel)
  if key == 'holder' then
    -- A trusted copy of the caller's memory has its leases, whether or not their holders have come here.
    local is_copied = memory[':instance'] == origin
      and record.ttl - redis.call('PTTL', request.lease_key) >= tonumber(known_for)
    if not is_copied then
      return record.holder == ballot and 'same' or 'taken'
    elseif record.holder ~= ballot and is_renewal ~= '1' then
      -- The caller's work has not begun, and can wait. If it has, the copied lease must not expire before its next renewal.
      return 'blocked'
    end
  end

  local began = string.match(origin, '^%x+ (%d+) ')
  local value = redis.pcall('GET', request.lease_key)
  local is_lease = type(value) == 'string' and string.find(value, '^quorate2?:')
  if value and not is_lease and reservations.parse(value) ~= began then
    return 'blocked'
  end
  redis.call('SET', request.lease_key, 'held at ' .. began .. ' by ' .. ballot, 'PX', ttl)

  -- `PUBSUB` would need another right. An empty message only makes candidates poll.
  local listeners = channel ~= '' and redis.pcall('PUBLISH', channel, '')
  return 'reserved\t' .. (record and memory[':floor'] and memory[':instance'] or '') .. '\t'
    .. (type(listeners) == 'number' and listeners > 0 and '1' or '0')
end

return reservations
