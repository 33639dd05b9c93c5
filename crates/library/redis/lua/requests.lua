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
-- Returns the fields of the memory that the fast path needs, the number of requests, whether all are renewals, and
-- `pass_request`. The rules fetch the other fields.

-- Each `=` is replaced in place, so that no other file has to know it.
-- luacheck: globals ARGV
local arguments = ARGV

local FIRST_REQUEST = 5
-- How far an argument is from the kind.
local ELECTION, GROUP, SEEN_INSTANCE, GRANT_INSTANCE = 1, 2, 3, 10

-- With room for the fields of one request, so that the list need not grow.
local wanted = {':format', ':voters', ':voter', ':run', ':instance', ':highest', ':waited', ':told', nil, nil, nil, nil, nil}
local count = #wanted
local only_renews, has_polls, has_grants, has_releases = true, false, false, false
-- Where the first request begins. Then, for each request: the fields of its record and its marks, and where the next begins.
local index, size = {FIRST_REQUEST, nil, nil, nil}, 1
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
  count = count + 1
  wanted[count] = record_field
  if kind == 'confirm' or kind == 'release' then
    count = count + 1
    wanted[count] = marks_field
  end
  if kind ~= 'confirm' then
    count, only_renews = count + 1, false
    wanted[count] = arguments[at + GROUP]
    has_polls = has_polls or kind == 'observe'
    has_grants = has_grants or kind == 'grant'
    has_releases = has_releases or kind == 'release'
  end
  -- The number of arguments of each kind. Building a table of them would take longer.
  at = at + ((kind == 'confirm' or kind == 'observe') and 9 or kind == 'grant' and 14
    or (kind == 'release' or kind == 'raise') and 8 or kind == 'join' and 13 or kind == 'reserve' and 12)
  index[size + 1], index[size + 2], index[size + 3], size = record_field, marks_field, at, size + 3
end
if not only_renews then
  wanted[#wanted + 1] = ':floor'
end
if has_polls or has_grants then
  wanted[#wanted + 1] = ':sighting'
end
if has_polls or has_releases then
  wanted[#wanted + 1] = ':removals'
end
if has_polls then
  wanted[#wanted + 1] = ':idle'
end

-- Calls the handler for a request's kind with the old key, the lease key, the fields of the record and of its marks (false for a
-- poll), and the arguments from `group` on. If `handlers` lacks it, `new_handler(kind)` makes it or returns false.
local function pass_request(number, handlers, new_handler)
  local entry = 3 * number
  local place = index[entry - 2]
  local kind = ARGV[place]
  local handler = handlers[kind]
  if not handler then
    handler = new_handler(kind)
    if not handler then
      return
    end
    handlers[kind] = handler
  end
  return handler(KEYS[2 * number], KEYS[2 * number + 1], index[entry - 1], index[entry],
    unpack(ARGV, place + GROUP, index[entry + 1] - 1))
end

return wanted, (size - 1) / 3, only_renews, pass_request
