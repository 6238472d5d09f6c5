-- The functions of functions-application.ts, without receipts: tarantool functions.lua PORT FOLDER INDEX LOG_MODE MEMORY
local digest = require('digest')
local fiber = require('fiber')
local port, folder, _, log_mode, memory = unpack(arg)
box.cfg({
    listen = '127.0.0.1:' .. port,
    work_dir = folder,
    memtx_memory = tonumber(memory),
    wal_mode = log_mode,
    checkpoint_interval = 0,
    readahead = 131072,
})

local function sharded_space(name, primary, format)
    table.insert(format, 1, { 'customer_id', 'string' })
    table.insert(format, 1, { 'bucket_id', 'unsigned' })
    local space = box.schema.space.create(name, { format = format })
    space:create_index('primary', { parts = primary })
    space:create_index('bucket_id', { parts = { 'bucket_id' }, unique = false })
    return space
end

local wallets = sharded_space('wallet', { 'customer_id' }, { { 'balance', 'unsigned' }, { 'orders', 'unsigned' } })
local orders = sharded_space('order', { 'customer_id', 'number' },
    { { 'number', 'unsigned' }, { 'amount', 'unsigned' }, { 'placed_at', 'unsigned' } })

local function checked(input)
    local id, amount = input.customer_id, input.amount
    if type(id) ~= 'string' or type(amount) ~= 'number' or amount <= 0 or amount % 1 ~= 0 then
        error('REQUEST_INVALID')
    end
    return id, amount, digest.crc32(id) % 3000 + 1
end

local function checkout(id, amount, bucket_id)
    local wallet = wallets:get(id)
    if wallet == nil then error('NOT_FOUND') end
    if wallet[3] < amount then error('INSUFFICIENT_FUNDS') end
    wallet = wallets:update(id, { { '-', 3, amount }, { '+', 4, 1 } })
    orders:insert({ bucket_id, id, wallet[4], amount, math.floor(fiber.time() * 1000) })
    return { id, wallet[4], wallet[3] }
end

local HISTORY, REGULARS = 1000, 50

local function fill(id, _, bucket_id)
    for number = 1, HISTORY do
        orders:insert({ bucket_id, id, number, 1, math.floor(fiber.time() * 1000) })
    end
    wallets:update(id, { { '=', 4, HISTORY } })
    return { id }
end

local function counted(id, found, expected)
    if found ~= expected then error('The scan found ' .. found .. ' rows, and not ' .. expected .. '.') end
    return { id, found }
end

local function revenue(input)
    local id, sum = checked(input), 0
    for _, order in orders:pairs() do sum = sum + order[4] end
    return counted(id, sum, REGULARS * HISTORY)
end

rawset(_G, 'bench', { employees = {
    deposit = function(input)
        local id, amount, bucket_id = checked(input)
        wallets:replace({ bucket_id, id, amount, 0 })
        return { id }
    end,
    checkout = function(input)
        return box.atomic(checkout, checked(input))
    end,
    fill = function(input)
        return box.atomic(fill, checked(input))
    end,
    balance = function(input)
        local id = checked(input)
        local wallet = wallets:get(id)
        if wallet == nil then error('NOT_FOUND') end
        return { id, wallet[3] }
    end,
    latest = function(input)
        local id = checked(input)
        local rows = orders:select(id, { iterator = 'REQ', limit = 10 })
        if #rows ~= 10 then error('The scan found ' .. #rows .. ' rows, and not 10.') end
        return { id, rows }
    end,
    spent = function(input)
        local id, sum = checked(input), 0
        for _, order in orders:pairs(id) do sum = sum + order[4] end
        return counted(id, sum, HISTORY)
    end,
    paged = function(input)
        local id, sum = checked(input), 0
        for _, order in ipairs(orders:select(id, { limit = HISTORY })) do sum = sum + order[4] end
        return counted(id, sum, HISTORY)
    end,
    revenue = revenue,
    sliced = revenue,
} })
box.schema.user.grant('guest', 'read,write,execute', 'universe')
