
-- The move of a memory to the keys of a sharded server (docs/protocol.md, section 2). The memory keeps its key and its
-- records. Only the lease keys stay behind, in slots that no script can reach together with the memory.

-- The memory's format, apart from the layout of the keys.
local function format_of_memory()
  return memory[':format'] and (string.gsub(memory[':format'], '%-sharded$', ''))
end

-- From now on the voter refuses callers with the ordinary keys.
local function store_layout()
  if IS_SHARDED and memory[':format'] == FORMAT then
    put(':format', STORED_FORMAT)
    put(':sharded', time_us())
  end
end

-- Whether the holder's lease key may still exist under its ordinary name.
local function may_have_ordinary_key(record)
  if not IS_SHARDED then
    return false
  end
  fetch(':sharded')
  return memory[':format'] == FORMAT or time_us() - (tonumber(memory[':sharded']) or 0) <= record.ttl * 1000
end
