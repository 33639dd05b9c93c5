-- One request's error stops no other.
local answer
local answers = {}
for number = 1, #places do
  local is_answered, said
  local answer_quickly = is_ours and quick[ARGV[places[number]]]
  if answer_quickly then
    is_answered, said = pcall(answer_quickly, number)
  end
  if not (is_answered and said) then
    answer = answer or rules()
    is_answered, said = pcall(answer, number)
  end
  answers[number] = is_answered and said or 'error\t' .. (type(said) == 'table' and said.err or tostring(said))
end

local fields = {}
for field, value in pairs(changed) do
  fields[#fields + 1] = field
  fields[#fields + 1] = value
end
if #fields > 0 then
  redis.call('HSET', MEMORY, unpack(fields))
  -- Whoever gave the memory a ttl would make the voter forget everything.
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
      -- A later request of this script may have shown the group's version for it, and less would look like a rollback.
      text = string.match(memory[groups[field]], '^%d+') .. string.match(text, ' .*')
    end
    redis.call('HSET', MEMORY, field, text)
  end
end
return #answers == 1 and answers[1] or answers
