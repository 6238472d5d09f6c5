-- Runs Tarantool with the table of the suite disk. The arguments and settings are those of tarantool.lua.
local port, folder, index, log_mode, memory = unpack(arg)
box.cfg({
    listen = '127.0.0.1:' .. port,
    work_dir = folder,
    -- The memory is split evenly, as it is by default.
    vinyl_memory = math.floor(memory / 2),
    vinyl_cache = math.floor(memory / 2),
    wal_mode = log_mode,
    checkpoint_interval = 0,
    readahead = 131072,
})
local format = { { 'ycsb_key', 'string' } }
for field = 0, 9 do
    table.insert(format, { 'field' .. field, 'string' })
end
local space = box.schema.space.create('usertable', { id = 512, engine = 'vinyl', format = format })
space:create_index('primary', { type = index, parts = { 'ycsb_key' } })
for _, name in ipairs({ 'field0', 'field1' }) do
    space:create_index(name, { parts = { name }, unique = false })
end
box.schema.user.grant('guest', 'read,write,execute', 'universe')
