-- Handles the requests in order. An error in one request does not stop the others.
local answer
local answers = {}
for number = 1, #places do
  local is_answered, response
  local answer_fast = is_ours and fast_path[ARGV[places[number]]]
  if answer_fast then
    is_answered, response = pcall(answer_fast, number)
  end
  if not (is_answered and response) then
    answer = answer or rules()
    is_answered, response = pcall(answer, number)
  end
  answers[number] = is_answered and response or 'error\t' .. (type(response) == 'table' and response.err or tostring(response))
end

local fields = {}
for field, value in pairs(changed) do
  fields[#fields + 1] = field
  fields[#fields + 1] = value
end
if #fields > 0 then
  redis.call('HSET', MEMORY, unpack(fields))
  -- If somebody has given the memory a ttl, the voter would lose its data.
  redis.call('PERSIST', MEMORY)
end
fields = {}
for field in pairs(removed) do
  fields[#fields + 1] = field
end
if #fields > 0 and type(redis.pcall('HDEL', MEMORY, unpack(fields))) == 'table' then
  -- The user may lack this right, which programs of format 1 did not need: the released record stays.
  for field, text in pairs(removed) do
    if groups[field] then
      -- A later request of this script may have shown the group's version for it, and a lower one would look like a rollback.
      text = string.match(memory[groups[field]], '^%d+') .. string.match(text, ' .*')
    end
    redis.call('HSET', MEMORY, field, text)
  end
end
return #answers == 1 and answers[1] or answers
