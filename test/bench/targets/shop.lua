-- A wrk script for the shop: wrk -s shop.lua URL -- checkout|read PREFIX CUSTOMERS EXPONENT SEED
-- Customers are chosen by Zipf's law with that exponent, so 0 chooses them uniformly.
local requests, sums = {}, {}

function init(arguments)
    local call, prefix = arguments[1], arguments[2]
    local customers, exponent = tonumber(arguments[3]), tonumber(arguments[4])
    local body = '{"items":[{"sku":"tea","quantity":1}]}'
    for rank = 1, customers do
        local path = prefix .. '/customers/customer-' .. rank .. '/orders'
        if call == 'read' then
            requests[rank] = wrk.format('GET', path)
        else
            requests[rank] = wrk.format('POST', path, { ['content-type'] = 'application/json' }, body)
        end
        sums[rank] = (sums[rank - 1] or 0) + rank ^ -exponent
    end
    math.randomseed(tonumber(arguments[5]))
end

function request()
    local drawn, low, high = math.random() * sums[#sums], 1, #sums
    while low < high do
        local middle = math.floor((low + high) / 2)
        if sums[middle] < drawn then low = middle + 1 else high = middle end
    end
    return requests[low]
end
