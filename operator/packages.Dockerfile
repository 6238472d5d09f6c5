# `tonearm deploy` builds the operator's image with this file when it runs from an installed package. The build context
# has the tarballs of @tonearm/operator and @tonearm/runtime.
FROM docker.io/library/node:24-slim
WORKDIR /app
ENV NODE_ENV=production
COPY *.tgz ./
# The operator uses none of the native modules that install scripts would build.
RUN npm install --ignore-scripts --no-audit --no-fund ./*.tgz && rm ./*.tgz
USER 65532:65532
ENTRYPOINT ["node", "/app/node_modules/@tonearm/operator/dist/main.js"]
