-- The checkout of examples/shop as a Redis script. It returns the new order as JSON, or nil if the wallet has too little.
-- ARGV has the customer, the time, and then the SKU and the quantity of each item.
local prices, wallet, orders, by_time = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local customer, now = ARGV[1], ARGV[2]

local lines, total = {}, 0
for at = 3, #ARGV, 2 do
    local sku, quantity = ARGV[at], tonumber(ARGV[at + 1])
    local price = tonumber(redis.call('hget', prices, sku))
    if not price then return redis.error_reply('NO_SUCH_PRODUCT ' .. sku) end
    lines[#lines + 1] = { sku = sku, quantity = quantity, price = price }
    total = total + quantity * price
end

if (tonumber(redis.call('get', wallet)) or 0) < total then return nil end
redis.call('decrby', wallet, total)

local number = redis.call('llen', orders) + 1
local order = cjson.encode({
    customer_id = customer, number = number, lines = lines, total = total, placed_at = tonumber(now),
})
redis.call('lpush', orders, order)
redis.call('zadd', by_time, now, customer .. ':' .. number)
return order
