-- The complete rules, for requests that the fast path does not handle. They are included only then, because creating their
-- closures takes longer than most requests do. Returns the function that answers a request by its number.
local voter = ...
local memory = voter.memory

local numbers = include('numbers')
local fields = include('fields', voter)
local binding = include('binding', voter, numbers, fields)
local records = include('records', voter, fields)
local marking = include('marks', voter, numbers, fields)
local clearing = include('clearing', voter, numbers, fields, records, marking)
local sharding = include('sharding', voter, fields)
local renaming = include('renaming', voter, numbers, fields, binding, clearing, sharding)
local format_1 = include('format_1', voter, numbers, fields, binding, records)
local operations = include('operations', voter, numbers, fields, binding, records, marking, clearing)

return function(number)
  local at = voter.places[number]
  local kind = ARGV[at]
  local request = {election = ARGV[at + 1], group = ARGV[at + 2], old_key = KEYS[2 * number],
    lease_key = KEYS[2 * number + 1], seen_instance = ARGV[at + 3], sent = ARGV[at + 5], is_lost = voter.is_lost}
  fields.fetch('~' .. request.election, request.group, ':floor')
  if kind == 'observe' and ARGV[at + 6] ~= '' and (memory[':voter'] or voter.OUR_VOTER) ~= voter.OUR_VOTER
    and renaming.takes_name(ARGV[at + 6], ARGV[at + 7]) then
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
    request.seen_version = numbers.parse(ARGV[at + 4], 'the version')
  end
  -- A read-only poll may have shown the version of an old record.
  if request.seen_instance == memory[':instance']
    and math.max(records.stored(request).version, old and old.counts and old.version or 0) < request.seen_version then
    -- The version has gone back: an earlier state was restored.
    request.is_lost = true
  end
  local is_read_only = kind == 'observe' and ARGV[at + 6] == ''
  if memory[':voters'] and memory[':voters'] ~= voter.OUR_VOTERS and not is_read_only then
    -- It is earlier than the caller's: the voter moves on.
    fields.put(':voters', voter.OUR_VOTERS)
  end
  local record = is_read_only and old and old.counts and old
  if request.is_lost and not record then
    if kind ~= 'observe' or is_read_only then
      return 'amnesia'
    end
    binding.begin_memory(ARGV[at + 6])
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
  return operations[kind](request, record, key, unpack(ARGV, at + 6, at + 5 + voter.ARGUMENTS[kind]))
end
