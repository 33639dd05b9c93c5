-- What a voter stores for a key prefix, no matter who wrote it. Unlike rules.lua it validates nothing but the server's role. The
-- records in the memory are not read here: there may be many, and HSCAN lists them page by page.
-- KEYS: the memory; then, for each election, its old key (format_1.lua) and its lease key.
-- ARGV begins with '1' if the caller may not list everything: then each write to the server counts as a change.
-- Returns what it has read; or nil and the script's response.
local format_1 = include('format_1')
local MEMORY, COUNTS_WRITES = KEYS[1], ARGV[1] == '1'
-- The caller's mode, as in dispatch.lua.
local TRUST = 'none'

local run
if TRUST == 'none' then
  -- 6.2 takes one section a call.
  local replication = redis.pcall('INFO', 'replication')
  if type(replication) == 'table' then
    return nil, {err = 'NOINFO ' .. replication.err}
  elseif string.match(replication, '\nrole:(%a+)') ~= 'master' then
    return nil, {'replica'}
  end
  run = string.match(redis.call('INFO', 'server'), '\nrun_id:(%w+)') .. ' ' .. string.match(replication, '\nmaster_replid:(%w+)')
else
  -- A write that changes nothing. A replica refuses it.
  local persisted = redis.pcall('PERSIST', MEMORY)
  if type(persisted) == 'table' and string.find(persisted.err, 'READONLY', 1, true) then
    return nil, {'replica'}
  end
end

-- A text that changes with each write to the server; without INFO, with each write to the first 20,000 fields of the memory.
local function writes()
  if TRUST == 'none' then
    return string.match(redis.call('INFO', 'persistence'), '\nrdb_changes_since_last_save:(%d+)')
  end
  local page = redis.call('HSCAN', MEMORY, '0', 'COUNT', 20000)[2]
  table.sort(page)
  return table.concat(page, '\n')
end

-- One text for several fields, '' if there is none of them. Absent ones become empty.
local function stamp_of(fields)
  local all, is_there = '', false
  for index, field in ipairs(fields) do
    is_there = is_there or field ~= false
    all = all .. (field and '\n' .. #field .. ':' .. field or '\n-')
    fields[index] = field or ''
  end
  return is_there and redis.sha1hex(all) or ''
end

local memory = redis.call('HMGET', MEMORY, ':format', ':voters', ':voter', ':floor', ':highest', ':told', ':waited',
  ':instance', ':run')
local memory_stamp = stamp_of(memory)
local instance, memory_run = memory[8], memory[9]
-- The layout of the keys, as in dispatch.lua. It is not part of the format that the caller sees.
local format, is_sharded = string.gsub(memory[1], '%-sharded$', '')
if is_sharded > 0 and KEYS[3] and not string.find(KEYS[3], '}:(', 1, true) then
  return nil, {err = 'CROSSSLOT the memory has the keys of a sharded server'}
end
memory[1] = format
local stamp = redis.sha1hex((run or '') .. memory_stamp .. (COUNTS_WRITES and writes() or ''))
if not run then
  -- Two names of one server show the same instance. Servers without one must differ: by their time, and an address in them.
  local life = redis.sha1hex(instance ~= '' and instance or table.concat(redis.call('TIME')) .. tostring(memory))
  run = life .. ' ' .. life
end

-- The fields of an old key with their stamp, and whose the lease key is.
local function election(index)
  local record = format_1.fields(KEYS[index])
  local record_stamp = stamp_of(record)
  local lease = redis.pcall('GET', KEYS[index + 1])
  if type(lease) == 'table' and not string.find(lease.err, 'WRONGTYPE', 1, true) then
    error(lease.err)
  end
  local is_ours = type(lease) == 'string' and string.find(lease, '^quorate2?:')
  -- As in reservations.lua.
  local is_reserved = type(lease) == 'string' and string.find(lease, '^held at %d+ by ') and redis.call('PTTL', KEYS[index + 1]) >= 0
  return record, record_stamp, not lease and 'free' or is_ours and 'ours' or is_reserved and 'reserved' or 'foreign'
end

return {memory = memory, memory_stamp = memory_stamp, memory_run = memory_run, stamp = stamp, run = run, election = election}
