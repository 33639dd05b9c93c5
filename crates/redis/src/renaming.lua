
-- A memory that was bound to the wrong name takes the caller's, once nobody uses it (docs/protocol.md, section 3).
-- `:idle` is `SINCE STAMP TTL`: the server's time, what `activity` returned then, or `- 0` if it has not been called yet.
-- The voter begins a new memory, as after a restart. That is safe at any time, so the server's clock will do.

-- A text that changes with each grant, renewal, release and count, and the longest ttl of the held records. Released programs
-- do not remove `:idle`, so only this shows that they use the memory. Returns nil if not all records can be read.
local function activity()
  local page = redis.pcall('HSCAN', MEMORY, '0', 'MATCH', '=*', 'COUNT', MOST_FIELDS)
  if page[1] ~= '0' then
    return
  end
  local versions, longest = 0, 0
  for index = 2, #page[2], 2 do
    local text = page[2][index]
    versions = versions + tonumber(string.match(text, '^%d+') or '0')
    longest = math.max(longest, tonumber(string.match(text, '^%d+ 0 %d+ (%d+) ') or '0'))
  end
  return whole(versions) .. ',' .. (memory[':removals'] or '0') .. ',' .. (memory[':waited'] or '0'), math.min(longest, LONGEST_TTL)
end

-- Whether the memory was unused for two periods in a row. The first needs no scan, and most wrong claims end in it.
local function has_been_idle(ttl)
  local since, stamp, held_ttl = string.match(memory[':idle'] or '', '^(%d+) (%S+) (%d+)$')
  if not since or tonumber(since) > tonumber(time_us()) then
    put(':idle', time_us() .. ' - 0')
  elseif (time_us() - since) / 10 >= math.max(ttl, tonumber(held_ttl)) * 101 + 200 then
    local present, longest = activity()
    if present == stamp then
      return true
    end
    put(':idle', time_us() .. ' ' .. (present or '-') .. ' ' .. whole(longest or 0))
  end
  return false
end

-- Whether the memory is old, and its users reach it by the same address under its own name. Then no address was crossed: the
-- caller's configuration is wrong.
local function is_established_at(address)
  fetch(':address')
  local begun = string.match(memory[':instance'] or '', '^%x+ (%d+) ')
  return address == memory[':address'] and begun and time_us() - begun >= OLD * 1000
end

-- Handles the claim of a poll, which follows its options: a ttl, and the caller's address of this voter if the caller would
-- begin a new epoch. Returns whether the voter has taken the caller's name.
local function takes_name(proposal, options)
  local ttl, address = string.match(options, '^%S* (%d+) (.*)$')
  local names = string.match(memory[':voters'] or '', '^%d+ (.*)$')
  local former, present = string.match(OUR_LISTS, '^(.*)>(.*)$')
  if not ttl or format_of_memory() ~= FORMAT or not names or names ~= OUR_LISTS and names ~= former and names ~= present
    or is_established_at(address) or not has_been_idle(checked_ttl(ttl)) then
    return false
  end
  begin_memory(proposal)
  put(':voter', OUR_VOTER)
  return true
end
