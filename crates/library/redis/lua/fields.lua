-- Reads and changes fields of the memory. dispatch.lua writes the changes at the end of the script.
local voter = ...
local memory, changed, removed = voter.memory, voter.changed, voter.removed
local fields = {}

function fields.put(field, value)
  memory[field], changed[field], removed[field] = value, value, nil
end

-- `text` is written instead if the Redis user lacks the right to HDEL.
function fields.remove(field, text)
  memory[field], changed[field], removed[field] = false, nil, text
end

-- Reads fields that have not been read yet.
function fields.fetch(...)
  local names = {...}
  for _, field in ipairs(names) do
    if memory[field] == nil then
      for index, value in ipairs(redis.call('HMGET', voter.MEMORY, ...)) do
        if memory[names[index]] == nil then
          memory[names[index]] = value
        end
      end
    end
  end
end

function fields.raise(field, number)
  if number > (tonumber(memory[field]) or 0) then
    fields.put(field, voter.whole(number))
  end
end

-- Drops what has been read and what was to be written, because the memory has been deleted.
function fields.forget_all()
  for _, cache in ipairs({memory, changed, removed}) do
    for field in pairs(cache) do
      cache[field] = nil
    end
  end
end

return fields
