-- Notes decide nothing about who may lead, so the server's clock may end them.
-- KEYS: each has the notes of one kind. ARGV: how many of a kind are kept at most; a channel on which listeners are notified
-- ('': nobody is); then for each key how many notes are written, and of each its name, its text ('' removes it) and for how many ms
-- it lasts. Answers the notes of each kind, the newest first: name, text and what is left in ms of each.
local MAX_NOTES, CHANNEL = tonumber(ARGV[1]), ARGV[2]

local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)

local function read(key)
  local is_readable, notes = pcall(cjson.decode, redis.call('GET', key) or '[]')
  local present = {}
  for _, note in ipairs(is_readable and notes or {}) do
    if note[3] > now then
      present[#present + 1] = note
    end
  end
  return present
end

local function written(notes, name, text, lasts)
  local kept = {}
  if text ~= '' then
    kept[1] = {name, text, now + lasts}
  end
  for _, note in ipairs(notes) do
    if note[1] ~= name and #kept < MAX_NOTES then
      kept[#kept + 1] = note
    end
  end
  return kept
end

local function store(key, notes)
  local last = 0
  for _, note in ipairs(notes) do
    last = math.max(last, note[3])
  end
  if last > now then
    redis.call('SET', key, cjson.encode(notes), 'PX', string.format('%.0f', last - now))
  else
    redis.call('DEL', key)
  end
end

local kinds, at = {}, 3
for index, key in ipairs(KEYS) do
  local notes, count = read(key), tonumber(ARGV[at])
  for first = at + 1, at + 3 * count, 3 do
    notes = written(notes, ARGV[first], ARGV[first + 1], tonumber(ARGV[first + 2]))
  end
  if count > 0 then
    store(key, notes)
  end
  kinds[index], at = notes, at + 1 + 3 * count
end
if CHANNEL ~= '' then
  -- Without the right to the channel they look later.
  redis.pcall('PUBLISH', CHANNEL, 'notes')
end

local answer = {}
for index, notes in ipairs(kinds) do
  answer[index] = {}
  for _, note in ipairs(notes) do
    local fields = answer[index]
    fields[#fields + 1] = note[1]
    fields[#fields + 1] = note[2]
    fields[#fields + 1] = string.format('%.0f', note[3] - now)
  end
end
return answer
