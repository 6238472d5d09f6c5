-- The baselines of the suite `features`: tarantool features.lua PORT FOLDER INDEX LOG_MODE MEMORY
-- Each procedure does the work of the function of its name in features/app/store.ts, but validates nothing, writes no
-- receipt, and returns tuples.
local port, folder, _, log_mode, memory = unpack(arg)
box.cfg({
    work_dir = folder,
    memtx_memory = tonumber(memory),
    wal_mode = log_mode,
    checkpoint_interval = 0,
    readahead = 1048576,
})
box.schema.user.grant('guest', 'read,write,execute', 'universe')

local function create(name, format, key, engine)
    local space = box.schema.space.create(name, { format = format, engine = engine })
    space:create_index('primary', { parts = key })
    return space
end

local ACCOUNT = { { 'id', 'string' }, { 'name', 'string' }, { 'balance', 'unsigned' }, { 'tier', 'string' } }
local ITEM = {
    { 'owner', 'string' }, { 'n', 'unsigned' }, { 'status', 'string' }, { 'price', 'unsigned' }, { 'title', 'string' },
}
local BALANCE, PRICE, TITLE = 3, 4, 5
local account = create('account', ACCOUNT, { 'id' })
local item = create('item', ITEM, { 'owner', 'n' })
local draft = create('draft', ITEM, { 'owner', 'n' })
local archive = create('archive', ITEM, { 'owner', 'n' }, 'vinyl')
local by_status = item:create_index('by_status', { parts = { 'owner', 'status' }, unique = false })
local by_price = item:create_index('price', { parts = { 'price' }, unique = false })

function load(name, rows)
    local space = box.space[name]
    box.atomic(function()
        for _, row in ipairs(rows) do space:replace(space:frommap(row)) end
    end)
end

function survey(name, field)
    local found = { rows = 0, sum = 0, max = 0 }
    for _, row in box.space[name]:pairs() do
        found.rows, found.sum, found.max = found.rows + 1, found.sum + row[field], math.max(found.max, row[field])
    end
    return found
end

local function sum_of_prices(key)
    local sum = 0
    for _, row in item:pairs(key) do sum = sum + row[PRICE] end
    return sum
end

function get(input) return account:get(input.id) end
function list(input) return item:select(input.owner) end
function last(input) return item:select(input.owner, { iterator = 'REQ', limit = 10 }) end
function count(input) return item:count(input.owner) end
function countPaid(input) return by_status:count({ input.owner, 'paid' }) end
function total(input) return sum_of_prices(input.owner) end
function totalOfAll() return sum_of_prices() end
function cheapest() return by_price:select(50, { iterator = 'GE', limit = 10 }) end
function countFromPrice(least) return by_price:count(least, { iterator = 'GE' }) end
function getArchived(input) return archive:get({ input.owner, input.n }) end
function listArchived(input) return archive:select(input.owner, { limit = 100 }) end

function getMany(input)
    local rows = {}
    for at, n in ipairs(input.ns) do rows[at] = item:get({ input.owner, n }) end
    return rows
end

function filter(input)
    local rows = {}
    for _, row in item:pairs(input.owner) do
        if row[TITLE] == 'Title 7' then table.insert(rows, row) end
    end
    return rows
end

function update(input) account:update(input.id, { { '+', BALANCE, 1 } }) end
function replace(row) account:replace({ row.id, row.name, row.balance, row.tier }) end
function insert(input) draft:insert({ input.owner, input.n, 'new', input.n % 1000, 'Title ' .. input.n % 100 }) end
function updateArchived(input) archive:update({ input.owner, input.n }, { { '+', PRICE, 1 } }) end
function countLines(input) return #input.lines end

function replaceMany(input)
    box.atomic(function()
        for n = 0, 99 do draft:replace({ input.owner, n, 'new', input.price, 'Title ' .. n }) end
    end)
end

-- The port opens last, so that a client never finds a procedure missing.
box.cfg({ listen = '127.0.0.1:' .. port })
