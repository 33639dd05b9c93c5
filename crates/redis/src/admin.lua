-- What a voter stores for a key prefix, whoever wrote it. Unlike rules.lua it judges nothing but the server's role. The
-- records in the memory are not read here: there may be many, and HSCAN lists them page by page.
-- KEYS: the memory; then, for each election, its record of format 1 and its lease key.
-- ARGV[1]: '1' if the caller may not list everything: then each write to the server counts as a change.
local MEMORY = KEYS[1]

-- 6.2 takes one section a call.
local replication = redis.call('INFO', 'replication')
if string.match(replication, '\nrole:(%a+)') ~= 'master' then
  return {'replica'}
end
local run = string.match(redis.call('INFO', 'server'), '\nrun_id:(%w+)') .. ' '
  .. string.match(replication, '\nmaster_replid:(%w+)')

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
local writes = ARGV[1] == '1'
  and string.match(redis.call('INFO', 'persistence'), '\nrdb_changes_since_last_save:(%d+)') or ''
local stamp = redis.sha1hex(run .. memory_stamp .. writes)

-- A record of format 1 with its stamp, and whose the lease key is.
local function election(index)
  local record = redis.call('HMGET', KEYS[index], 'format', 'electorate', 'voter', 'holder', 'released', 'term', 'ttl', 'who',
    'run', 'standing', 'instance', 'version')
  local record_stamp = stamp_of(record)
  local lease = redis.pcall('GET', KEYS[index + 1])
  if type(lease) == 'table' and not string.find(lease.err, 'WRONGTYPE', 1, true) then
    error(lease.err)
  end
  local is_ours = type(lease) == 'string' and string.find(lease, '^quorate2?:')
  return record, record_stamp, not lease and 'free' or is_ours and 'ours' or 'foreign'
end
