-- The layout of the keys and arguments of dispatch.lua. wire.rs writes the requests, and all other files get them as parameters.
--
-- KEYS: the memory; then, for each request, its old key (format_1.lua) and its lease key.
-- ARGV: the value of `:voters`, this voter's name, its epoch, and the caller's lists of voters, as `a,b,c` or `a,b,c>d,e,f`.
-- Then, for each request:
--   kind, election
--   group                        the field of the election's group
--   seen_instance, seen_version  the high-water mark, or ''
--   sent                         the caller's clocks, or ''
--   the kind's own arguments     as its function in operations.lua or reservations.lua names them
-- `=` as `seen_instance` or as the instance of a grant stands for the last `seen_instance` before it.
--
-- Adds the fields of the memory that the fast path needs to `wanted`. The rules fetch the other fields.
-- Returns the number of requests, whether all are renewals, and `pass_request`.
local wanted = ...
-- Each `=` is replaced in place, so that no other file has to know it.
-- luacheck: globals ARGV
local arguments = ARGV

local FIRST_REQUEST = 5
-- How far an argument is from the kind.
local ELECTION, GROUP, SEEN_INSTANCE, GRANT_INSTANCE = 1, 2, 3, 10
local LAST = {observe = 8, grant = 13, confirm = 8, release = 7, join = 12, raise = 7, reserve = 11}

-- By the number of a request: where it begins, and the fields of its election. A table with room for the first need not grow.
local places, record_fields, marks_fields = {false}, {false}, {false}
local requests, count, only_renews = 0, #wanted, true
local at, seen_instance = FIRST_REQUEST, nil
while arguments[at] do
  local kind, election = arguments[at], arguments[at + ELECTION]
  if arguments[at + SEEN_INSTANCE] == '=' then
    arguments[at + SEEN_INSTANCE] = seen_instance
  else
    seen_instance = arguments[at + SEEN_INSTANCE]
  end
  if kind == 'grant' and arguments[at + GRANT_INSTANCE] == '=' then
    arguments[at + GRANT_INSTANCE] = seen_instance
  end
  local record_field, marks_field = '=' .. election, kind ~= 'observe' and '~' .. election
  requests, count = requests + 1, count + 1
  places[requests], record_fields[requests], marks_fields[requests], wanted[count] = at, record_field, marks_field, record_field
  if kind == 'confirm' or kind == 'release' then
    count = count + 1
    wanted[count] = marks_field
  end
  if kind ~= 'confirm' then
    count, only_renews = count + 1, false
    wanted[count] = arguments[at + GROUP]
  end
  at = at + LAST[kind] + 1
end

-- Calls the handler for a request's kind with the old key, the lease key, the fields of the record and of its marks (false for a
-- poll), and the arguments from `group` on. If `handlers` lacks it, `new_handler(kind)` makes it or returns false.
local function pass_request(number, handlers, new_handler)
  local place = places[number]
  local kind = ARGV[place]
  local handler = handlers[kind]
  if not handler then
    handler = new_handler(kind)
    if not handler then
      return
    end
    handlers[kind] = handler
  end
  return handler(KEYS[2 * number], KEYS[2 * number + 1], record_fields[number], marks_fields[number],
    unpack(ARGV, place + GROUP, place + LAST[kind]))
end

return requests, only_renews, pass_request
