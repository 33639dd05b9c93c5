-- Begins a memory, binds it to the caller's format, list of voters and voter name, and refuses callers with others.
local voter, fields = ...
local memory = voter.memory
local binding = {}

-- An identity of 40 digits on a page of `INFO`.
local function identity(page, name)
  local _, before = string.find(page, '\n' .. name .. ':', 1, true)
  if not before then
    error('quorate: INFO shows no ' .. name, 0)
  end
  return string.sub(page, before + 1, before + 40)
end

-- Whether a value of `:voters` names one of the caller's lists, or both, with a lower number than the caller has.
-- A caller with the former list does not undo a change (`ListVersion::would_undo`).
local function is_earlier(voters)
  local number, names = string.match(voters, '^([1-9]%d*) (.*)$')
  local former, present = string.match(voter.OUR_LISTS, '^(.*)>(.*)$')
  local our_number, our_names = string.match(voter.OUR_VOTERS, '^(%d+) (.*)$')
  return number and tonumber(number) < tonumber(our_number) and (our_names ~= former or names == former or number == '1')
    and (names == voter.OUR_LISTS or names == former or names == present)
end

function binding.mismatch(request, format, ours, voters, name)
  if (format and format ~= ours) or (voters and voters ~= voter.OUR_VOTERS and not is_earlier(voters))
    or (name and name ~= voter.OUR_VOTER) then
    local lease = redis.pcall('GET', request.lease_key)
    local has_holder = type(lease) == 'string' and string.find(lease, '^quorate%d*:')
    return table.concat({'mismatch', has_holder and '1' or '0', ours, format or '', voters or '', name or ''}, '\t')
  end
end

-- Begins a new incarnation of the memory. It keeps the list of voters, and the highest term and longest ttl as hints.
function binding.begin_memory(proposal)
  -- Without INFO the proposal stands for the process: two names of one server still show the same.
  local process = voter.TRUST == 'none' and identity(redis.call('INFO', 'server'), 'run_id') or proposal .. '00000000'
  local run = process .. ' ' .. voter.HISTORY
  fields.fetch(':address')
  local kept = {}
  for _, field in ipairs({':format', ':voters', ':voter', ':address', ':highest', ':told'}) do
    kept[field] = memory[field] or nil
  end
  -- No needless DEL: on Redis 6.2 a DEL in the statistics makes the server count as used.
  if redis.call('PTTL', voter.MEMORY) ~= -2 then
    redis.call('DEL', voter.MEMORY)
  end
  fields.forget_all()
  voter.is_lost = false
  for field, value in pairs(kept) do
    fields.put(field, value)
  end
  memory[':age'], memory[':marks'], memory[':unused'], memory[':lost'] = false, false, false, false
  fields.put(':run', run)
  if voter.EPOCH ~= '0' then
    fields.put(':epoch', voter.EPOCH)
  end
  -- The time keeps a late duplicate of an old proposal from bringing an old instance back.
  fields.put(':instance', proposal .. ' ' .. voter.time_us() .. ' ' .. run)
  fields.put(':waited', '0')
  if voter.TRUST == 'all' then
    -- Old at once. The floor is the largest term that a grant could have been given.
    local latest_term = math.floor(voter.time_us() / 1000) + voter.MAX_AHEAD
    local floor = voter.whole(math.max(tonumber(memory[':highest']) or 0, latest_term))
    fields.put(':floor', floor)
    fields.put(':highest', floor)
    fields.put(':waited', voter.whole(voter.OLD))
  end
end

-- Binds the memory to the caller's list of voters, unless it is bound already.
function binding.bind_voter_list()
  if not memory[':format'] then
    fields.put(':format', voter.STORED_FORMAT)
    fields.put(':voters', voter.OUR_VOTERS)
    fields.put(':voter', voter.OUR_VOTER)
  end
end

return binding
