-- The queue of those who wait for a lock. It decides who asks, never who holds, so the server's clock will do.
-- KEYS: the queue, the lease key, and the memory, which is named only so that a sharded server refuses the ordinary keys.
-- ARGV: what to do, the caller's ticket, and how the channels of tickets begin.
--   look: wait, but only if others wait or the lease is held. wait: enter, or check on the first. held: wait, and the caller
--   has seen the lease held at other voters. stay: keep the queue from expiring. leave.
-- The queue is a time and the tickets in their order, each after a blank. The time is when a waiter first saw the lease free
-- although the first one had its turn; else 0.
-- Answers how many are ahead of the caller (-1: it need not wait), and in how many ms to check on the first (0: as usual).
local QUEUE, LEASE = KEYS[1], KEYS[2]
local ACTION, TICKET, CHANNELS = ARGV[1], ' ' .. ARGV[2], ARGV[3]
local WIDTH, MAX_WAITERS = #TICKET, 2000
-- How long the first may leave a free lease untaken, how much longer for each step in its ticket, and how long a queue lasts
-- that nobody visits.
local GRACE_MS, GRACE_STEP_MS, LASTS_MS = 100, 50, 10000

local since, tickets = string.match(redis.call('GET', QUEUE) or '', '^(%d+)(.*)$')
if not since or #tickets % WIDTH ~= 0 then
  since, tickets = 0, ''
end
since = tonumber(since)

local function first()
  return string.sub(tickets, 1, WIDTH)
end

local function second()
  return string.sub(tickets, WIDTH + 1, 2 * WIDTH)
end

-- A distant waiter needs longer to take the lease. The digit after the process in its ticket says how much.
local function grace_of_first()
  return GRACE_MS + GRACE_STEP_MS * (tonumber(string.sub(tickets, 18, 18), 16) or 0)
end

-- Returns how many listen: nobody if the ticket's process has ended.
local function publish(ticket, suffix)
  return redis.call('PUBLISH', CHANNELS .. string.sub(ticket, 2, 17), string.sub(ticket, 2) .. suffix)
end

local function is_free()
  return redis.call('PTTL', LEASE) == -2
end

-- Gives the first its turn, or reminds it. The tickets of a process that has ended go at once.
local function call_first()
  while tickets ~= '' and first() ~= TICKET and publish(first(), '') == 0 do
    tickets = string.sub(tickets, WIDTH + 1)
  end
end

-- Passes over a first that does not take the free lease: it is stopped, or cut off from other voters. It may still ask.
local function check_on_first(has_waited)
  local is_held_here = not is_free()
  if is_held_here or ACTION == 'held' then
    -- Those behind the second hear of no release, so what they have seen may be over.
    if is_held_here or second() == TICKET then
      since = 0
    end
    -- The first may have been killed right after this voter's grant.
    if has_waited then
      call_first()
    end
    return 0
  end
  local time = redis.call('TIME')
  local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
  if since > 0 and math.abs(now - since) < grace_of_first() then
    return 0
  end
  if since > 0 then
    tickets = string.sub(tickets, WIDTH + 1)
  end
  call_first()
  since = first() == TICKET and 0 or now
  return grace_of_first() + 1
end

local at, check_in = string.find(tickets, TICKET, 1, true), 0
local former_second = second()
if ACTION == 'leave' and at then
  tickets = string.sub(tickets, 1, at - 1) .. string.sub(tickets, at + WIDTH)
  if at == 1 then
    since = 0
    call_first()
  end
elseif ACTION == 'look' and tickets == '' and is_free() then
  return {-1, 0}
elseif ACTION == 'look' or ACTION == 'wait' or ACTION == 'held' then
  if not at and #tickets < MAX_WAITERS * WIDTH then
    tickets = tickets .. TICKET
  end
  if first() ~= TICKET then
    check_in = check_on_first(at)
  end
end

-- A waiter that has moved up to the second place gets ready. The caller learns its place from the response.
if second() ~= former_second and second() ~= '' and second() ~= TICKET then
  publish(second(), ' second')
end

if tickets == '' then
  redis.call('DEL', QUEUE)
else
  redis.call('SET', QUEUE, string.format('%.0f', since) .. tickets, 'PX', LASTS_MS)
end
return {((string.find(tickets, TICKET, 1, true) or #tickets + 1) - 1) / WIDTH, check_in}
