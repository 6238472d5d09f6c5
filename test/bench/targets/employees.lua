-- A wrk script for the tutorial's application: wrk -s employees.lua URL -- OPERATION COUNT SALARY
-- "get" reads one of the first COUNT employees, and "range" reads all from SALARY up.
local operation, count, salary

function init(arguments)
    operation, count, salary = arguments[1], tonumber(arguments[2]), arguments[3]
end

function request()
    if operation == 'range' then return wrk.format('GET', '/employees?salary=' .. salary) end
    return wrk.format('GET', '/employee/w' .. math.random(0, count - 1))
end
