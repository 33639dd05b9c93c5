-- The complete rules, for requests that the fast path does not handle. They are included only then, because creating their
-- closures takes longer than most requests do. Returns the function that makes the handler for a kind of request.
local voter = ...
local memory = voter.memory

local numbers = include('numbers', voter)
local fields = include('fields', voter)
local binding = include('binding', voter, fields)
local records = include('records', voter, fields)
local marking = include('marks', voter, numbers, fields)
local clearing = include('clearing', voter, numbers, fields, records, marking)
local sharding = include('sharding', voter, fields)
local format_1 = include('format_1', voter, numbers, fields, binding, records)
local reservations = include('reservations', voter)
local operations = include('operations', voter, numbers, fields, binding, records, marking, clearing, reservations)

local function answer(kind, old_key, lease_key, record_field, marks_field, group, seen_instance, seen_version, sent, ...)
  local request = {election = string.sub(record_field, 2), group = group, old_key = old_key, lease_key = lease_key,
    seen_instance = seen_instance, sent = sent, is_lost = voter.is_lost}
  local proposal, options
  if kind == 'observe' then
    proposal, options = ...
  end
  local is_read_only = proposal == '' or kind == 'reserve'
  fields.fetch(marks_field or '~' .. request.election, group, ':floor', ':removals', ':idle', ':sighting')
  if kind == 'observe' and not is_read_only and (memory[':voter'] or voter.OUR_VOTER) ~= voter.OUR_VOTER
    and include('renaming', voter, numbers, fields, binding, clearing, sharding).takes_name(proposal, options) then
    request.is_lost = false
  end
  local differs = binding.mismatch(request, sharding.format_of_memory(), voter.FORMAT, memory[':voters'], memory[':voter'])
  local old
  if not differs then
    old, differs = format_1.read(request)
  end
  if differs then
    return differs
  end
  if request.seen_instance ~= '' then
    request.seen_version = numbers.parse(seen_version, 'the version')
  end
  -- A read-only poll may have shown the version of an old record.
  if request.seen_instance == memory[':instance']
    and math.max(records.stored(request).version, old and old.counts and old.version or 0) < request.seen_version then
    -- The version has gone back: an earlier state was restored.
    request.is_lost = true
  end
  if memory[':voters'] and memory[':voters'] ~= voter.OUR_VOTERS and not is_read_only then
    -- It is earlier than the caller's: the voter moves on.
    fields.put(':voters', voter.OUR_VOTERS)
  end
  local record = is_read_only and old and old.counts and old
  if request.is_lost and not record then
    if kind == 'reserve' then
      return reservations.reserve(request, nil, nil, ...)
    elseif kind ~= 'observe' or is_read_only then
      return is_read_only and reservations.is_reserved(request) and 'amnesia\treserved' or 'amnesia'
    end
    binding.begin_memory(proposal)
    request.is_lost = false
  end
  if not is_read_only and string.sub(voter.OUR_VOTERS, 1, 2) ~= '1 ' then
    -- A change marks a voter without a list, too: with `all` it has a floor, and could grant to the former list.
    binding.bind_voter_list()
  end
  if not is_read_only then
    sharding.store_layout()
  end
  if voter.PRIMARY and not memory[':primary'] and not is_read_only then
    -- The memory is new, or a client has begun it that names no server.
    fields.put(':primary', voter.PRIMARY)
  end
  if old and not is_read_only then
    format_1.convert(request, old)
  end
  record = record or records.effective_record(request)
  local key = records.classify_lease_key(request, record)
  if voter.TRUST == 'all' and not record.released and key ~= 'holder' and not sharding.may_have_ordinary_key(record) then
    -- The lease key has expired.
    records.take_from_holder(request, record)
    records.remove_released(request)
    record = records.effective_record(request)
  end
  return operations[kind](request, record, key, ...)
end

return function(kind)
  return function(...)
    return answer(kind, ...)
  end
end
