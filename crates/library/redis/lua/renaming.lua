-- A memory that was bound to the wrong name takes the caller's, once nobody uses it (docs/design/protocol.md, section 3).
-- `:idle` is `SINCE STAMP TTL`: the server's time, what `activity` returned then, or `- 0` if it has not been called yet.
-- The voter begins a new memory, as after a restart. That is safe at any time, so the server's clock will do.
local voter, numbers, fields, binding, clearing, sharding = ...
local memory = voter.memory
local renaming = {}

-- A text that changes with each grant, renewal, release and count, and the longest ttl of the held records. Only polls
-- remove `:idle`, so this shows all other use of the memory. Returns nil if not all records can be read.
local function activity()
  local page = redis.pcall('HSCAN', voter.MEMORY, '0', 'MATCH', '=*', 'COUNT', clearing.MAX_FIELDS)
  if page[1] ~= '0' then
    return
  end
  local versions, longest = 0, 0
  for index = 2, #page[2], 2 do
    local text = page[2][index]
    versions = versions + tonumber(string.match(text, '^%d+') or '0')
    longest = math.max(longest, tonumber(string.match(text, '^%d+ 0 %d+ (%d+) ') or '0'))
  end
  return voter.whole(versions) .. ',' .. (memory[':removals'] or '0') .. ',' .. (memory[':waited'] or '0'),
    math.min(longest, voter.MAX_TTL)
end

-- Whether the memory was unused for two periods in a row. The first needs no scan, and most wrong claims end in it.
local function has_been_idle(ttl)
  local since, stamp, held_ttl = string.match(memory[':idle'] or '', '^(%d+) (%S+) (%d+)$')
  if not since or tonumber(since) > tonumber(voter.time_us()) then
    fields.put(':idle', voter.time_us() .. ' - 0')
  elseif (voter.time_us() - since) / 1000 >= voter.observer_wait(math.max(ttl, tonumber(held_ttl))) then
    local present, longest = activity()
    if present == stamp then
      return true
    end
    fields.put(':idle', voter.time_us() .. ' ' .. (present or '-') .. ' ' .. voter.whole(longest or 0))
  end
  return false
end

-- For how long the memory must be unused in each period, or nil if this caller may not rename it. A crossed address shows in
-- that the caller has the same address for the stored name as those who used it. With swapped URLs it has another.
local function idle_period(ttl, addresses)
  fields.fetch(':address')
  local begun = string.match(memory[':instance'] or '', '^%x+ (%d+) ')
  local is_old = begun and voter.time_us() - begun >= voter.OLD * 1000
  if not memory[':address'] then
    return not is_old and ttl or nil
  elseif string.find(addresses, '\t' .. memory[':voter'] .. '=' .. memory[':address'] .. '\t', 1, true) then
    -- An established voter may serve locks that are taken only now and then.
    return is_old and voter.MAX_TTL or ttl
  end
end

-- Handles the claim of a poll, which follows its options: a ttl, and the caller's `NAME=ADDRESS` of each voter, between tabs.
-- Returns whether the voter has taken the caller's name.
function renaming.takes_name(proposal, options)
  local ttl, addresses = string.match(options, '^%S* (%d+) (.*)$')
  local names = string.match(memory[':voters'] or '', '^%d+ (.*)$')
  local former, present = string.match(voter.OUR_LISTS, '^(.*)>(.*)$')
  if not ttl or sharding.format_of_memory() ~= voter.FORMAT or not names
    or names ~= voter.OUR_LISTS and names ~= former and names ~= present then
    return false
  end
  local period = idle_period(numbers.parse_ttl(ttl), addresses)
  if not period or not has_been_idle(period) then
    return false
  end
  -- It is that of the former name.
  memory[':address'] = false
  binding.begin_memory(proposal)
  fields.put(':voter', voter.OUR_VOTER)
  return true
end

return renaming
