-- Tries every command of the operations so that nothing is written: by reading, by arguments that are refused after the rights
-- were checked, or on a key and a channel next to ours that do not exist.
-- KEYS: the memory, old key, lease key. ARGV: the channel of the release notification. Answers three fields for
-- each command that was refused: the command, 'ours' or 'beside', the error.
local MEMORY, RECORD, LEASE, BESIDE = KEYS[1], KEYS[2], KEYS[3], KEYS[3] .. ':check'
local CHANNEL = ARGV[1]
-- The caller's mode, as in dispatch.lua.
local TRUST = 'none'
local refused = {}

local function try(expected, where, command, ...)
  local reply = redis.pcall(command, ...)
  local err = type(reply) == 'table' and reply.err
  if err and not (expected and string.find(err, expected, 1, true)) then
    refused[#refused + 1] = command
    refused[#refused + 1] = where
    refused[#refused + 1] = err
  end
end

try(nil, 'ours', 'TIME')
if TRUST == 'none' then
  try(nil, 'ours', 'INFO', 'replication')
end
try(nil, 'ours', 'HMGET', MEMORY, ':format')
try(nil, 'ours', 'HMGET', RECORD, 'format')
try('wrong number of arguments', 'ours', 'HSET', MEMORY, ':format', '2', 'odd')
try('WRONGTYPE', 'ours', 'GET', LEASE)
try(nil, 'ours', 'PTTL', LEASE)
try('syntax error', 'ours', 'SET', LEASE, '', 'NX', 'XX')
try('not an integer', 'ours', 'PEXPIRE', LEASE, 'never')
try(nil, 'beside', 'PERSIST', BESIDE)
try(nil, 'beside', 'DEL', BESIDE)
try(nil, 'beside', 'HDEL', BESIDE, '-')
try(nil, 'beside', 'HSCAN', BESIDE, '0')
try(nil, 'beside', 'PUBLISH', CHANNEL .. ':check', '')
return refused
