-- Validates the numbers that a caller sends.
local voter = ...
local numbers = {MIN_TTL = 1000}

-- A number from the caller: an integer below 2^53 without leading zeros. Anything else is an error that changes nothing.
function numbers.parse(text, what)
  local number = (text == '0' or string.find(text, '^[1-9]%d*$')) and tonumber(text)
  if not number or number >= voter.LIMIT then
    error('quorate: ' .. what .. ' is not a whole number below 2^53', 0)
  end
  return number
end

function numbers.parse_ttl(text)
  local ttl = numbers.parse(text, 'the ttl')
  if ttl < numbers.MIN_TTL or ttl > voter.MAX_TTL then
    error('quorate: the ttl is not between 1 s and 10 min', 0)
  end
  return ttl
end

return numbers
